//go:build lab || torture

package test

import (
	"fmt"
	"strings"
	"time"

	"github.com/slipway/slipway/internal/check/status"
)

func (c *cluster) findings() []status.Finding {
	c.t.Helper()
	var d status.Diagnosis
	c.run("doctor", "-o", "json").decode(c.t, &d)
	return d.Findings
}

// doctorFindsNothing waits until doctor has no unexpected finding.
func (c *cluster) doctorFindsNothing() {
	c.t.Helper()
	eventually(c.t, 4*time.Minute, "doctor finds nothing", func() error { return unexpectedFinding(c.findings()) })
}

// doctorFindsNothingOn is like [cluster.doctorFindsNothing], but it runs doctor on a machine that has joined by hand.
func (c *cluster) doctorFindsNothingOn(machine string) {
	c.t.Helper()
	eventually(c.t, 4*time.Minute, "doctor finds nothing on "+machine, func() error {
		var d status.Diagnosis
		c.runOn(machine, "/opt/slipway", "doctor", "-o", "json").decode(c.t, &d)
		return unexpectedFinding(d.Findings)
	})
}

// unexpectedFinding returns the first finding that a healthy lab cannot have. In any lab, earlier steps may have
// restarted programs, Pod Security may have no level, and the shared disk is slow while others write.
func unexpectedFinding(findings []status.Finding) error {
	for _, f := range findings {
		if !strings.Contains(f.What, "has restarted") &&
			!strings.Contains(f.What, "no Pod Security level") && !strings.Contains(f.What, "disk is slow") {
			return fmt.Errorf("%+v", f)
		}
	}
	return nil
}

// webShop is a Deployment and its Service, which answers /health on port 80.
func (c *cluster) webShop(replicas int) string {
	return fmt.Sprintf(`{apiVersion: v1, kind: ConfigMap, metadata: {name: web}, data: {Corefile: ".:1053 {\n  health :8080\n}\n"}}
---
{apiVersion: v1, kind: Service, metadata: {name: web}, spec: {selector: {app: web}, ports: [{port: 80, targetPort: 8080}]}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: web, labels: {app: web}}
spec:
  replicas: %d
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec:
      terminationGracePeriodSeconds: 1
      volumes: [{name: config, configMap: {name: web}}]
      containers:
      - name: web
        image: %s
        command: [coredns, -conf, /etc/web/Corefile]
        ports: [{containerPort: 8080}]
        volumeMounts: [{name: config, mountPath: /etc/web}]
        readinessProbe: {httpGet: {path: /health, port: 8080}, periodSeconds: 2, timeoutSeconds: 5}
`, replicas, c.imageRef("coredns"))
}
