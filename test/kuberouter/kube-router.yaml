# kube-router routes pods by BGP. This follows daemonset/kubeadm-kuberouter.yaml of its module, without the firewall and tunnels.
apiVersion: v1
kind: ServiceAccount
metadata: {name: kube-router, namespace: kube-system}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: kube-router}
rules:
- {apiGroups: [""], resources: [namespaces, pods, services, nodes, endpoints], verbs: [get, list, watch]}
- {apiGroups: [networking.k8s.io], resources: [networkpolicies], verbs: [get, list, watch]}
- {apiGroups: [discovery.k8s.io], resources: [endpointslices], verbs: [get, list, watch]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: kube-router}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: kube-router}
subjects: [{kind: ServiceAccount, name: kube-router, namespace: kube-system}]
---
apiVersion: v1
kind: ConfigMap
metadata: {name: kube-router-cfg, namespace: kube-system}
data:
  cni-conf.json: |
    {"cniVersion": "0.3.0", "name": "mynet", "plugins": [
      {"name": "kubernetes", "type": "bridge", "bridge": "kube-bridge", "isDefaultGateway": true, "hairpinMode": true, "ipam": {"type": "host-local"}}]}
---
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: kube-router, namespace: kube-system}
spec:
  selector: {matchLabels: {k8s-app: kube-router}}
  template:
    metadata: {labels: {k8s-app: kube-router}}
    spec:
      hostNetwork: true
      priorityClassName: system-node-critical
      serviceAccountName: kube-router
      tolerations: [{operator: Exists}]
      initContainers:
      - name: install-cni
        image: example.com/kube-router:test
        imagePullPolicy: Never
        command: [busybox, sh, -ec, "cd /etc/cni/net.d; test -f 10-kuberouter.conflist || { busybox cp /etc/kube-router/cni-conf.json .new; busybox mv .new 10-kuberouter.conflist; }"]
        volumeMounts: [{name: cni, mountPath: /etc/cni/net.d}, {name: config, mountPath: /etc/kube-router}]
      containers:
      - name: kube-router
        image: example.com/kube-router:test
        imagePullPolicy: Never
        command: [kube-router, --run-router=true, --run-firewall=false, --run-service-proxy=false, --enable-overlay=false, --bgp-graceful-restart=true]
        env:
        - {name: NODE_NAME, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
        - {name: KUBE_ROUTER_CNI_CONF_FILE, value: /etc/cni/net.d/10-kuberouter.conflist}
        securityContext: {privileged: true}
        volumeMounts: [{name: cni, mountPath: /etc/cni/net.d}]
      volumes:
      - {name: cni, hostPath: {path: /etc/cni/net.d}}
      - {name: config, configMap: {name: kube-router-cfg}}
