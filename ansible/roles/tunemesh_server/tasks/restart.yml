---
# Restarts a server while the others continue.
- name: Find the leader
  ansible.builtin.import_tasks: peers.yml

- name: Let another server lead
  ansible.builtin.shell: TUNEMESH_TOKEN="$(cat {{ tunemesh_admin_token }})" tunemesh --server {{ tunemesh_urls }} cluster transfer-leader
  changed_when: true
  when: groups.tunemesh_servers | length > 1 and inventory_hostname in tunemesh_server_leader

- name: Restart the server
  ansible.builtin.systemd_service:
    name: tunemesh-controlplane
    state: restarted
    daemon_reload: true

- name: Wait until the server is ready
  ansible.builtin.import_tasks: ready.yml

- name: Wait until all servers respond, and none is behind
  ansible.builtin.shell: TUNEMESH_TOKEN="$(cat {{ tunemesh_admin_token }})" tunemesh --server {{ tunemesh_urls }} cluster peers --json
  register: tunemesh_server_after
  changed_when: false
  until: >-
    tunemesh_server_after.rc == 0
    and tunemesh_server_after.stdout | from_json | rejectattr('reachable') | length == 0
    and tunemesh_server_after.stdout | from_json | map(attribute='lag') | max < 100
  retries: 90
  delay: 1
