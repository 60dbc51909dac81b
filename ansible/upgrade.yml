---
# Replaces the program, one host at a time: ansible-playbook -i inventory.ini ansible/upgrade.yml
# The leading server is the last of the servers. Then each node is drained first, so nothing runs on it.
- name: Find out who leads
  hosts: tunemesh_servers
  become: true
  gather_facts: false
  roles: [tunemesh]
  tasks:
    - name: Find the leader
      ansible.builtin.import_role:
        name: tunemesh_server
        tasks_from: peers.yml

    - name: Put the leader behind the others
      ansible.builtin.group_by:
        key: "tunemesh_{{ 'leading' if inventory_hostname in tunemesh_server_leader else 'following' }}"
      changed_when: false

- name: Upgrade the servers
  hosts: tunemesh_following:tunemesh_leading
  become: true
  gather_facts: false
  serial: 1
  roles: [tunemesh]
  tasks:
    - name: Upgrade the server
      ansible.builtin.import_role:
        name: tunemesh_server
        tasks_from: upgrade.yml

- name: Upgrade the nodes
  hosts: tunemesh_agents
  become: true
  gather_facts: false
  serial: 1
  roles: [tunemesh]
  tasks:
    - name: Upgrade the node
      ansible.builtin.import_role:
        name: tunemesh_agent
        tasks_from: upgrade.yml
