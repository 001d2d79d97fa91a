//go:build lab || torture

package test

import (
	"fmt"
	"strings"
	"time"

	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
)

// flannelIsConfined does what root on w-1 could do with the token of its flannel pod.
func (c *cluster) flannelIsConfined() {
	pod := c.kubectl("get", "pods", "-n", "kube-system", "-l", "k8s-app=flannel", "--field-selector", "spec.nodeName=w-1", "-o", "jsonpath={.items[0].metadata.name}")
	config := rest.AnonymousClientConfig(c.config())
	config.Timeout = time.Minute
	config.BearerToken = strings.TrimSpace(c.kubectl("create", "token", "flannel", "-n", "kube-system", "--bound-object-kind", "Pod", "--bound-object-name", pod))
	for _, try := range []struct{ node, field, want string }{
		{"w-1", "annotations", "<nil>"}, {"w-2", "annotations", "only its own node"}, {"w-1", "labels", "may not change labels"},
	} {
		_, err := kubernetes.NewForConfigOrDie(config).CoreV1().Nodes().PatchStatus(c.t.Context(), try.node, fmt.Appendf(nil, `{"metadata": {%q: {"a": "b"}}}`, try.field))
		if !strings.Contains(fmt.Sprint(err), try.want) {
			c.t.Errorf("%s of %s: %v, want %s", try.field, try.node, err, try.want)
		}
	}
}
