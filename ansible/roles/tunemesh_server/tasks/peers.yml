---
- name: Find the leader
  ansible.builtin.shell: TUNEMESH_TOKEN="$(cat {{ tunemesh_admin_token }})" tunemesh --server {{ tunemesh_urls }} cluster peers --json
  register: tunemesh_server_peers
  changed_when: false

- name: Note the leader's name
  ansible.builtin.set_fact:
    tunemesh_server_leader: "{{ tunemesh_server_peers.stdout | from_json | selectattr('leader') | map(attribute='name') }}"
