//go:build torture

package test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"
)

// TestMonitoring follows the manual: docs/monitoring, as it is, becomes one of the cluster's manifests. Its Prometheus then finds every part of the
// cluster, and every metric that an alert needs. When a machine dies, it says so.
func TestMonitoring(t *testing.T) {
	c := newCluster(t, "mo", "10.68.0", highlyAvailableMachines()...)
	c.compilePrometheus()
	c.part("alerts say what is wrong, and when", func(t *testing.T) {
		test := exec.Command(filepath.Join(c.dir, "promtool"), "test", "rules", "rules_test.yml")
		test.Dir = "prometheus"
		if said, err := test.CombinedOutput(); err != nil {
			t.Errorf("%v\n%s", err, said)
		}
	})
	body := highlyAvailable() + "metrics {}\n"
	file := c.write(body)
	c.must("apply", "-f", file)
	saved, image := c.prometheusImage()
	c.must("image", "load", saved, "-f", file, "--node", "w-1", "--node", "w-2")
	if err := os.CopyFS(filepath.Join(c.dir, "monitoring"), os.DirFS("../docs/monitoring")); err != nil {
		t.Fatal(err)
	}
	c.writeFile("endpoint = \""+c.net+".100:6443\"\n  manifests = [\"monitoring\"]", body)
	c.must("apply", "-f", file)
	// Kubelets count containers that end, and say nothing before the first.
	c.kubectl("run", "ended", "--restart=Never", "--image-pull-policy=Never", "--image="+image.String(), "--command", "--", "/bin/prometheus", "--version")

	p := prometheus{c.client()}
	want := map[string]int{"kube-apiserver": 3, "kube-controller-manager": 3, "kube-scheduler": 3, "etcd": 3, "slipway-ca": 3, "kubelet": 5, "cadvisor": 5, "coredns": 2}
	eventually(t, 3*time.Minute, "Prometheus reads all metrics", func() error { return p.reads(want) })
	var queries []string
	eventually(t, 3*time.Minute, "every alert is judged", func() (err error) { queries, err = p.judges(); return err })
	for _, query := range queries {
		eventually(t, 3*time.Minute, "the metrics of "+query, func() error { return p.has(query) })
	}

	dies := map[string]string{"w-1": "w-2", "w-2": "w-1"}[c.kubectl("get", "pod", "-n", "monitoring", "prometheus-0", "-o", "jsonpath={.spec.nodeName}")]
	c.lab("kill", dies)
	// It is pending for five minutes. The test of the rules has shown that it then fires.
	eventually(t, 5*time.Minute, "an alert for the dead machine", func() error {
		active, err := p.activeAlerts()
		if err == nil && !active["KubeletDown "+dies] {
			err = fmt.Errorf("%s is dead, and these alerts are active: %v", dies, active)
		}
		return err
	})
}
