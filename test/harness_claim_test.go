//go:build lab || torture

package test

import (
	"fmt"
	"strings"
	"time"
)

// startClaim creates a claim, and a pod on machine that writes the file "kept" into it. Both have this name.
func (c *cluster) startClaim(name, machine string) {
	c.t.Helper()
	objects := fmt.Sprintf(`
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: %[1]s}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Mi}}}
---
apiVersion: v1
kind: Pod
metadata: {name: %[1]s}
spec:
  nodeSelector: {kubernetes.io/hostname: %[2]s}
  tolerations: [{operator: Exists}]
  terminationGracePeriodSeconds: 0
  securityContext: {runAsUser: 1234, runAsNonRoot: true, seccompProfile: {type: RuntimeDefault}}
  volumes: [{name: data, persistentVolumeClaim: {claimName: %[1]s}}]
  containers:
  - name: writer
    image: slipway.local/loadbalancer:%[3]s
    imagePullPolicy: Never
    command: [bash, -c, "trap exit TERM; echo %[1]s >/data/kept; sleep infinity & wait"]
    securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
    volumeMounts: [{name: data, mountPath: /data}]
`, name, machine, c.imageTag("loadbalancer"))
	c.exec("cp-1", "sh", "-c", `echo "$0" | `+strings.Join(adminEnvironment, " ")+" kubectl apply -f -", objects)
}

// claimHasFile reports whether the volume of the claim has the file that its pod writes.
func (c *cluster) claimHasFile(name, machine string) bool {
	c.t.Helper()
	return strings.TrimSpace(c.exec(machine, "sh", "-c", "cat /var/lib/volumes/*_"+name+"/kept 2>/dev/null || true")) == name
}

func (c *cluster) awaitClaim(name, machine string) {
	c.t.Helper()
	eventually(c.t, 4*time.Minute, "the file in claim "+name, func() error {
		if !c.claimHasFile(name, machine) {
			return fmt.Errorf("%s", c.kubectl("get", "pod,pvc", name))
		}
		return nil
	})
}
