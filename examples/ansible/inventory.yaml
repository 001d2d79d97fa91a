all:
  vars:
    ansible_user: debian
  hosts:
    node1: {ansible_host: 192.0.2.11, ip: 10.0.0.11}
    node2: {ansible_host: 192.0.2.12, ip: 10.0.0.12}
    node3: {ansible_host: 192.0.2.13, ip: 10.0.0.13}
    node4: {ansible_host: 10.0.0.21, node_labels: {disk: ssd}}
    node5: {ansible_host: 10.0.0.22, ansible_port: 2222}
    database: {ansible_host: 10.0.0.50}
  children:
    kube_control_plane:
      hosts:
        node1:
        node2:
        node3:
    kube_node:
      hosts:
        node4:
        node5:
