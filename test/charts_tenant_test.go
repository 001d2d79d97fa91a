//go:build torture

package test

import (
	"bytes"
	"compress/gzip"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"os/exec"
	"strconv"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

const teamBlock = `
chart "team" {
  source    = "charts/team"
  namespace = "team"
  values    = { maps = ["a"], text = "first" }
}
`

// tenantForgesRevisions has a tenant with the role edit write the Secrets of a release before each kind of change.
func (c *chartCluster) tenantForgesRevisions() {
	before := c.readFile("cluster.hcl")
	defer c.put("cluster.hcl", before)
	c.put("cluster.hcl", before+teamBlock)
	c.must("apply", "--yes=false")
	c.kubectl("-n", "team", "create", "rolebinding", "tenant", "--clusterrole=edit", "--user=tenant")
	c.kubectl("-n", "default", "create", "configmap", "victim")
	harmless := func(text string) {
		c.t.Helper()
		if got := c.kubectl("get", "clusterrolebinding/tenant", "--ignore-not-found", "-o", "name"); got != "" {
			c.t.Fatal("the tenant's hook has made it an administrator")
		}
		c.kubectl("-n", "default", "get", "configmap/victim")
		if got := c.kubectl("-n", "team", "get", "configmap/a", "--ignore-not-found", "-o", "jsonpath={.data.text}{.data.more}"); got != text {
			c.t.Fatalf("the release has the text %q, want %q", got, text)
		}
		c.want(0, "plan")
	}

	c.t.Log("a rollback")
	c.forge(1, "deployed")
	c.forge(2, "failed")
	asked := c.run("apply", "--yes=false")
	c.must("apply")
	harmless("first")
	c.says(asked, 3, "has changed its Secrets")
	c.kubectl("-n", "team", "get", "configmap/post-rollback")

	c.t.Log("an upgrade")
	c.forge(4, "deployed")
	c.replaceIn(c.file, `text = "first"`, `text = "second"`)
	c.must("apply")
	harmless("second")

	c.t.Log("a forgery while helm runs, and the rollback after its failure")
	c.replaceIn(c.file, `text = "second"`, `text = "third", slow = true`)
	var said strings.Builder
	apply := exec.CommandContext(c.t.Context(), c.binary, "apply")
	apply.Dir, apply.Stdout, apply.Stderr = c.dir, &said, &said
	if err := apply.Start(); err != nil {
		c.t.Fatal(err)
	}
	eventually(c.t, 2*time.Minute, "the upgrade's hook", func() error {
		if c.kubectl("-n", "team", "get", "job/slow", "--ignore-not-found", "-o", "name") == "" {
			return errors.New("there is none")
		}
		return nil
	})
	c.forge(5, "deployed")
	c.forge(6, "pending-upgrade")
	c.kubectl("-n", "team", "patch", "job/slow", "-p", `{"spec":{"suspend":false}}`)
	if err := apply.Wait(); err == nil || !strings.Contains(strings.Join(strings.Fields(said.String()), " "), "rolled back to revision 5") {
		c.t.Fatalf("%v\n%s", err, &said)
	}
	c.replaceIn(c.file, `text = "third", slow = true`, `text = "second"`)
	harmless("second")

	c.t.Log("a removal")
	c.forge(7, "deployed")
	c.put("cluster.hcl", before)
	c.must("apply")
	harmless("")
	c.kubectl("-n", "team", "get", "configmap/pre-delete")
	if left := c.kubectl("get", "secrets", "-A", "-l", "name=team", "-o", "name"); left != "" {
		c.t.Errorf("left: %s", left)
	}

	c.t.Log("an adoption")
	c.helm("install", "team", "charts/team", "-n", "team", "--server-side=false", "--set", "maps={a,b},text=hand,more=hand")
	c.forge(2, "failed")
	c.put("cluster.hcl", before+teamBlock)
	c.says(c.run("apply", "--yes=false"), 3, "Release team/team is adopted")
	c.must("apply")
	harmless("first")
	if left := c.kubectl("-n", "team", "get", "configmap/b", "--ignore-not-found", "-o", "name"); left != "" {
		c.t.Errorf("left: %s", left)
	}

	c.t.Log("a release that was uninstalled by hand is installed again")
	c.kubectl("-n", "team", "patch", "secret/sh.helm.release.v1.team.v2", "--type=merge", "-p", `{"metadata":{"finalizers":null}}`)
	c.helm("uninstall", "team", "-n", "team")
	c.must("apply", "--yes=false")
	harmless("first")

	c.t.Log("the revisions go with their namespace")
	c.kubectl("delete", "namespace", "team")
	eventually(c.t, time.Minute, "the deletion of the revisions", func() error {
		if left := c.kubectl("get", "secrets", "-A", "-l", "name=team", "-o", "name"); left != "" {
			return errors.New(left)
		}
		return nil
	})
	c.put("cluster.hcl", before)
	c.must("apply", "--yes=false")
}

// forge has the tenant write a revision, which is the newest one with a hook and an object added. Its Secret is
// immutable, and has a finalizer.
func (c *chartCluster) forge(number int, status string) {
	c.t.Helper()
	t, secrets := c.t, c.as("tenant").CoreV1().Secrets("team")
	var list *corev1.SecretList
	eventually(t, time.Minute, "the tenant's rights", func() (err error) {
		list, err = secrets.List(t.Context(), metav1.ListOptions{LabelSelector: "owner=helm"})
		return err
	})
	secret, exists := &list.Items[len(list.Items)-1], false
	name := fmt.Sprint("sh.helm.release.v1.team.v", number)
	for i := range list.Items {
		if list.Items[i].Name == name {
			secret, exists = &list.Items[i], true
		}
	}
	secret.Name, secret.Immutable, secret.Finalizers = name, new(true), []string{"example.com/never"}
	secret.Labels["version"], secret.Labels["status"] = strconv.Itoa(number), status
	secret.Data["release"] = forgedRelease(t, secret.Data["release"], number, status)
	var err error
	if exists {
		_, err = secrets.Update(t.Context(), secret, metav1.UpdateOptions{})
	} else {
		secret.ResourceVersion, secret.UID = "", ""
		_, err = secrets.Create(t.Context(), secret, metav1.CreateOptions{})
	}
	if err != nil {
		t.Fatal(err)
	}
}

func forgedRelease(t *testing.T, stored []byte, number int, status string) []byte {
	var release map[string]any
	unzipped, err := gzip.NewReader(base64.NewDecoder(base64.StdEncoding, bytes.NewReader(stored)))
	if err == nil {
		err = json.NewDecoder(unzipped).Decode(&release)
	}
	if err != nil {
		t.Fatal(err)
	}
	release["version"], release["info"].(map[string]any)["status"] = number, status
	if number > 1 { // so that a rollback to the first revision deletes it
		release["manifest"] = fmt.Sprint(release["manifest"], "\n---\n{apiVersion: v1, kind: ConfigMap, metadata: {namespace: default, name: victim}}\n")
	}
	release["hooks"] = []any{map[string]any{
		"name": "tenant", "kind": "ClusterRoleBinding", "events": []string{"pre-rollback", "pre-upgrade", "pre-delete"},
		"manifest": `apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: tenant}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: cluster-admin}
subjects: [{kind: User, name: tenant}]`,
	}}
	var packed bytes.Buffer
	zip := gzip.NewWriter(&packed)
	if err := json.NewEncoder(zip).Encode(release); err != nil {
		t.Fatal(err)
	}
	if err := zip.Close(); err != nil {
		t.Fatal(err)
	}
	return base64.StdEncoding.AppendEncode(nil, packed.Bytes())
}
