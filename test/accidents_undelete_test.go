//go:build torture

package test

import (
	"fmt"
	"os/exec"
	"regexp"
	"strings"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

const shopObjects = `apiVersion: apps/v1
kind: StatefulSet
metadata: {name: db}
spec:
  replicas: 2
  podManagementPolicy: Parallel
  selector: {matchLabels: {app: db}}
  volumeClaimTemplates: [{metadata: {name: data}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Mi}}}}]
  template:
    metadata: {labels: {app: db}}
    spec:
      terminationGracePeriodSeconds: 1
      containers: [{name: db, image: "%s", command: [bash, -c, %q], volumeMounts: [{name: data, mountPath: /data}]}]
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: carts.example.com}
spec:
  group: example.com
  scope: Namespaced
  names: {kind: Cart, plural: carts}
  versions: [{name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}}]`

const noIngresses = `apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingWebhookConfiguration
metadata: {name: closed}
webhooks:
- {name: closed.example.com, sideEffects: None, admissionReviewVersions: [v1], clientConfig: {service: {namespace: default, name: gone}},
   rules: [{operations: [CREATE], apiGroups: ["*"], apiVersions: ["*"], resources: [ingresses]}]}`

// fillShop adds to webShop, up to more than 500 objects. Of its two volumes, the first outlives its claim.
func (c *cluster) fillShop() {
	c.createInShop(fmt.Sprintf(shopObjects, c.imageRef("loadbalancer"), "echo start >>/data/log; "+answering("db")))
	for _, command := range []string{
		"create ingress web --rule /=web:80", "create role reader --verb get --resource pods", "create rolebinding reader --role reader --serviceaccount shop:default",
		"create service nodeport door --tcp 80 --node-port 30080", `patch serviceaccount default -p {"imagePullSecrets":[{"name":"db"}]}`,
		"wait --for=condition=Established crd/carts.example.com", "rollout status statefulset/db --timeout=3m",
	} {
		c.inShop(strings.Fields(command)...)
	}
	c.createInShop("{apiVersion: example.com/v1, kind: Cart, metadata: {name: mine}, spec: {items: 3}}")
	objects := []string{`{apiVersion: v1, kind: Secret, stringData: {password: hunter2},
  metadata: {name: db, ownerReferences: [{apiVersion: example.com/v1, kind: Cart, name: mine, uid: ` + c.field("cart/mine", ".metadata.uid") + `}]}}`}
	for i := range 500 {
		objects = append(objects, fmt.Sprintf("{apiVersion: v1, kind: ConfigMap, metadata: {name: c%d}, data: {a: old}}", i))
	}
	c.createInShop(objects...)
	c.inShop("patch", "pv", c.field("pvc/data-db-0", ".spec.volumeName"), "-p", `{"spec":{"persistentVolumeReclaimPolicy":"Retain"}}`)
}

func (c *cluster) field(object, path string) string {
	return c.inShop("get", object, "-o", "jsonpath={"+path+"}")
}

func (c *cluster) wantField(object, path, want string) {
	c.t.Helper()
	if got := c.field(object, path); got != want {
		c.t.Errorf("%s%s is %q, want %q", object, path, got, want)
	}
}

func (c *cluster) deleteShop() {
	wiped := c.field("pvc/data-db-1", ".spec.volumeName")
	c.kubectl("delete", "namespace/shop", "crd/carts.example.com", "--timeout=3m")
	c.kubectl("wait", "--for=jsonpath={.status.phase}=Released", "pv/"+wiped, "--timeout=1m")
	c.kubectl("annotate", "pv", wiped, "slipway.dev/erase=now")
	c.kubectl("wait", "--for=delete", "pv/"+wiped, "--timeout=3m")
}

// shopWorks wants it as fillShop has made it. The pod with the volume that was kept has started so many times.
func (c *cluster) shopWorks(starts int) {
	c.inShop("rollout", "status", "statefulset/db", "deployment/web", "--timeout=3m")
	c.doctorSays("service shop/web", 0, "answers on cp-1")
	for pod, want := range map[string]int{"db-0": starts, "db-1": 1} {
		if log := c.inShop("exec", pod, "--", "bash", "-c", "echo $(</data/log)"); strings.Count(log, "start") != want {
			c.t.Errorf("the volume of %s has %q, want %d starts", pod, log, want)
		}
	}
	c.inShop("auth", "can-i", "get", "pods", "--as", "system:serviceaccount:shop:default")
	c.wantField("secret/db", ".data.password}{.metadata.annotations}{.metadata.ownerReferences[0].uid", "aHVudGVyMg=="+c.field("cart/mine", ".metadata.uid"))
	c.wantField("serviceaccount/default", ".imagePullSecrets[0].name", "db")
	c.wantField("ingress/web", "..service.name", "web")
}

func (c *cluster) undeletesNamespace(t *testing.T) {
	c.fillShop()
	c.exec("cp-1", "systemctl", "start", "slipway-backup.service")
	c.exec("cp-1", "systemctl", "start", "slipway-verify.service")
	others := func() string {
		const running = "crictl ps -q --namespace kube-system"
		return c.exec("cp-1", "sh", "-c", running) + c.exec("w-1", "sh", "-c", running) + c.kubectl("get", "service", "later", "-o", "yaml")
	}
	address := c.field("service/web", ".spec.clusterIP")
	c.deleteShop()
	c.kubectl("create", "service", "nodeport", "later", "--tcp", "80", "--node-port", "30080")
	before := others()
	c.says(c.run("backup", "undelete", "-n", "shop"), 3, "create Namespace shop", "data-db-1 ITS DATA IS GONE", "Service default/later has 30080 now", "nothing was changed")
	c.says(c.run("backup", "undelete", "-n", "shop", "--yes"), 3, "nothing was changed", "--accept empty-volumes")
	r := c.run("backup", "undelete", "-n", "shop", "--yes", "--accept=empty-volumes")
	t.Log(r.took, r.stderr, regexp.MustCompile(`.*shop/c\d+\n`).ReplaceAllString(r.stdout, ""))
	c.says(r, 0, "create Namespace shop", "brought back, 0 refused")
	c.shopWorks(2)
	c.wantField("service/web", ".spec.clusterIP", address)

	c.deleteShop()
	c.kubectl("create", "namespace", "shop")
	c.createInShop("{apiVersion: v1, kind: ConfigMap, metadata: {name: c0}, data: {a: new}}", noIngresses)
	c.killUndelete()
	r = c.run("backup", "undelete", "-n", "shop", "--yes", "--accept=empty-volumes")
	c.says(r, 1, "keep ConfigMap shop/c0", "refused Ingress shop/web", "brought back, 1 refused")
	c.kubectl("delete", "validatingwebhookconfiguration", "closed")
	c.says(c.run("backup", "undelete", "namespace/shop", "--yes"), 0, " 1 object brought back")
	c.shopWorks(3)
	c.wantField("configmap/c0", ".data.a", "new")
	if after := others(); after != before {
		t.Errorf("others have changed:\n%s", diff(before, after))
	}
}

// killUndelete ends one when some of its objects are back.
func (c *cluster) killUndelete() {
	client, cmd := c.client(), exec.Command(c.binary, "backup", "undelete", "-n", "shop", "--yes", "--accept=empty-volumes")
	cmd.Dir = c.dir
	if err := cmd.Start(); err != nil {
		c.t.Fatal(err)
	}
	defer cmd.Wait()
	defer cmd.Process.Kill()
	eventually(c.t, 3*time.Minute, "the first objects", func() error {
		_, err := client.CoreV1().ConfigMaps("shop").Get(c.t.Context(), "c1", metav1.GetOptions{})
		return err
	})
}

func (c *cluster) readsArchive(t *testing.T) {
	var list struct{ Backups []struct{ Name string } }
	c.decode(&list, "backup", "list", "-o", "json")
	name := list.Backups[0].Name
	c.inShop("patch", "secret", "db", "-p", `{"stringData":{"password":"other"}}`)
	c.says(c.run("backup", "diff", name), 2, "created Service default/later", "changed ConfigMap shop/c0", "+ a: new", "- password: (hash ")
	c.says(c.run("backup", "undelete", "-n", "shop", "cm/c0", "--overwrite", "--yes", "--from", name), 0, "- a: new", " 1 object brought back", "-before-undelete.slipway")
	c.wantField("configmap/c0", ".data.a", "old")
	c.says(c.run("backup", "undelete", "-n", "kube-system", "cm/coredns", "--overwrite", "--yes", "--from", name), 1, "belongs to Slipway")
	// Without a bundle here, a control plane reads it.
	c.says(c.run("backup", "show", name, "-n", "shop", "secret/db", "-o", "yaml", "--show-secrets", "--bundle", "none"), 0, "password: aHVudGVyMg==", "node: cp-1")
	if left := c.exec("cp-1", "find", "/var/lib/slipway", "-name", "read-*", "-o", "-name", "slipway-verify-*"); left != "" {
		t.Error("left on the control plane:", left)
	}
}
