//go:build torture

package features

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/slipway/slipway/test/harness"
)

// writeManifests writes files beside the cluster file, which names them. A file without content is removed.
func writeManifests(c *harness.Cluster, body string, files map[string]string) {
	c.T.Helper()
	for name, text := range files {
		path := filepath.Join(c.Dir, "addons", name)
		if text == "" {
			if err := os.Remove(path); err != nil {
				c.T.Fatal(err)
			}
			continue
		}
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			c.T.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
			c.T.Fatal(err)
		}
	}
	c.WriteFile("endpoint = \""+c.Net+".100:6443\"\n  manifests = [\"addons/*.yaml\", \"addons/colours\"]", body)
}

// manifestsFollow lives the life of a user's own objects: planned, applied, moved to another file, broken, handed over and deleted.
func manifestsFollow(c *harness.Cluster, file, body string) {
	t := c.T
	image := "slipway.local/pause:" + c.ImageTag("pause")
	deployment := strings.ReplaceAll(shopDeployment, "IMAGE", image)
	writeManifests(c, body, map[string]string{
		"extras.yaml": strings.ReplaceAll(shopExtras, "IMAGE", image), "shop.yaml": shopManifests + "---\n" + deployment, "colours/kustomization.yaml": "namespace: shop\nconfigMapGenerator:\n  - name: colours\n    literals: [sky=blue]\n",
	})
	plan := c.Want(2, "plan", "-f", file, "--full")
	for _, want := range []string{"Deployment shop/shop", "Order shop/first", "ConfigMap shop/colours-", "addons/shop.yaml line 43", "(hidden)"} {
		if !strings.Contains(plan, want) {
			t.Errorf("plan does not speak of %s:\n%s", want, plan)
		}
	}
	if strings.Contains(plan, "hunter2") || strings.Contains(plan, "aHVudGVyMg") {
		t.Errorf("plan shows a Secret's value:\n%s", plan)
	}
	c.Must("apply", "-f", file)
	c.Want(0, "plan", "-f", file)
	get := func(what ...string) string { return c.Kubectl(append([]string{"get", "-n", "shop", "-o"}, what...)...) }
	if got := get("jsonpath={.status.availableReplicas}", "deployment", "shop"); got != "1" {
		t.Errorf("apply has waited for %q pods", got)
	}

	harness.Eventually(t, time.Minute, "the Job to end", func() error {
		if left := get("name", "jobs"); left != "" {
			return fmt.Errorf("there is %s", left)
		}
		return nil
	})
	c.Want(0, "plan", "-f", file)

	uid := get("jsonpath={.metadata.uid}", "deployment", "shop")
	writeManifests(c, body, map[string]string{
		"shop.yaml": shopManifests, "moved.yaml": strings.Replace(deployment, "replicas: 1", "replicas: 2", 1),
		"colours/kustomization.yaml": "namespace: shop\nconfigMapGenerator:\n  - name: colours\n    literals: [sky=grey]\n",
	})
	c.Says(c.Run("plan", "-f", file), 2, "- replicas: 1", "+ replicas: 2", "no manifest declares it any more", "change 3 objects of your manifests")
	c.Says(c.Run("apply", "-f", file, "--yes=false"), 3, "nothing was changed", "ConfigMap shop/colours-")
	c.Must("apply", "-f", file)
	if now := get("jsonpath={.metadata.uid}", "deployment", "shop"); now != uid {
		t.Errorf("the Deployment that moved to another file was made anew: %s, before %s", now, uid)
	}
	if left := get("name", "configmaps"); strings.Count(left, "colours-") != 1 {
		t.Errorf("ConfigMaps after one was replaced:\n%s", left)
	}

	writeManifests(c, body, map[string]string{"moved.yaml": strings.Replace(deployment, "slipway.local/pause", "slipway.local/absent", 1)})
	c.Says(c.Run("apply", "-f", file, "--timeout", "20s"), 1, "Deployment shop/shop of", "addons/moved.yaml line 1 is available", "ErrImageNeverPull", "the cluster itself is as declared")
	c.Exec("w-2", "rm", "/usr/local/bin/kubectl")
	c.Says(c.Run("apply", "-f", file), 0, "Deployment shop/shop is in trouble") // an urgent change is not kept up by it
	c.Exec("w-2", "test", "-e", "/usr/local/bin/kubectl")

	writeManifests(c, body, map[string]string{"taken.yaml": "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: taken}\n", "moved.yaml": deployment})
	c.Must("apply", "-f", file)
	c.Exec("cp-1", "sh", "-c", `echo '{"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "taken"}, "data": {"a": "b"}}' |
		kubectl --kubeconfig /etc/kubernetes/admin.conf --cache-dir /tmp/kube apply -n default --server-side --field-manager another -f -`)

	c.Write(body)
	c.Says(c.Run("apply", "-f", file, "--yes=false"), 3, "nothing was changed", "They are deleted, with everything", "Namespace shop", "needs --yes",
		"another has applied it", "label namespace default slipway.dev/hand-over=allowed")
	if got := get("jsonpath={.status.availableReplicas}", "deployment", "shop"); got != "1" {
		t.Errorf("after an apply that was refused, %q pods are available", got)
	}
	c.Says(c.Run("plan", "-f", file), 2, "is deleted, although another has applied it, too")
	c.Kubectl("label", "namespace", "default", "slipway.dev/hand-over=allowed")
	defer c.Kubectl("label", "namespace", "default", "slipway.dev/hand-over-")
	c.Says(c.Run("plan", "-f", file), 2, "it stays: another has applied it, too")
	c.Must("apply", "-f", file)
	c.Want(0, "plan", "-f", file)
	if left := c.Kubectl("get", "clusterrole", "shop-viewer", "--ignore-not-found", "-o", "name"); left != "" {
		t.Errorf("there is still %s", left)
	}
	c.Kubectl("get", "configmap", "-n", "default", "taken")
	c.Kubectl("delete", "configmap", "-n", "default", "taken")
	harness.Eventually(t, time.Minute, "the namespace to go", func() error {
		_, err := c.Client().CoreV1().Namespaces().Get(t.Context(), "shop", metav1.GetOptions{})
		if apierrors.IsNotFound(err) {
			return nil
		}
		return cmp.Or(err, errors.New("it is there"))
	})
}
