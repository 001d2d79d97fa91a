package charts

import (
	"bytes"
	"compress/gzip"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"path"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/fake"
	"k8s.io/client-go/rest"

	"github.com/slipway/slipway/internal/client/helm"
	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/config"
)

// newClient returns a client of a cluster with those Secrets. It has every ConfigMap whose name does not start with
// "gone". All but "victim" have the marks of the release web/shop.
func newClient(t *testing.T, secrets ...runtime.Object) *kube.Client {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		switch name := path.Base(r.URL.Path); {
		case name == "api":
			fmt.Fprint(w, `{"versions": ["v1"]}`)
		case name == "apis":
			fmt.Fprint(w, `{}`)
		case name == "v1":
			fmt.Fprint(w, `{"groupVersion": "v1", "resources": [{"name": "configmaps", "kind": "ConfigMap", "namespaced": true}]}`)
		case strings.HasPrefix(name, "gone"):
			w.WriteHeader(http.StatusNotFound)
		default:
			release := map[bool]string{true: "other", false: "shop"}[name == "victim"]
			fmt.Fprintf(w, `{"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"namespace": "web", "name": %q, "annotations": {%q: %q, %q: "web"}}}`,
				name, nameAnnotation, release, namespaceAnnotation)
		}
	}))
	t.Cleanup(server.Close)
	client, err := kube.ConnectWithConfig(&rest.Config{Host: server.URL, QPS: -1})
	if err != nil {
		t.Fatal(err)
	}
	client = client.ForManifests()
	client.Typed = fake.NewClientset(append(secrets, &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: "web"}})...)
	return client
}

// parseSecrets makes a Secret of each word "NUMBER:STATUS:OBJECT,…". An object "hook" is a hook instead.
func parseSecrets(t *testing.T, text string, areCopies bool) (secrets []runtime.Object) {
	for word := range strings.FieldsSeq(text) {
		parts := strings.Split(word, ":")
		manifest, hooks := "", []any{}
		for name := range strings.SplitSeq(parts[2], ",") {
			if name == "hook" {
				hooks = append(hooks, map[string]any{"manifest": "{kind: Job, metadata: {name: forged, annotations: {helm.sh/hook: 'pre-rollback,pre-delete'}}}"})
				continue
			}
			manifest += "---\n{apiVersion: v1, kind: ConfigMap, metadata: {name: " + name + "}}\n"
		}
		var packed bytes.Buffer
		zip := gzip.NewWriter(&packed)
		err := json.NewEncoder(zip).Encode(map[string]any{
			"version": json.Number(parts[0]), "info": map[string]any{"status": parts[1]}, "manifest": manifest, "hooks": hooks,
		})
		if err != nil || zip.Close() != nil {
			t.Fatal(word, err)
		}
		meta := metav1.ObjectMeta{Namespace: "web", Name: "sh.helm.release.v1.shop.v" + parts[0],
			Labels: map[string]string{"owner": "helm", "name": "shop", "status": parts[1], helm.ChartLabel: "digest"}}
		if !areCopies {
			meta.Namespace, meta.Name = "kube-system", "slipway-chart.web.shop.v"+parts[0]
			meta.Labels["owner"], meta.Labels["namespace"] = "slipway", "web"
		}
		secrets = append(secrets, &corev1.Secret{ObjectMeta: meta,
			Data: map[string][]byte{"release": base64.StdEncoding.AppendEncode(nil, packed.Bytes())}})
	}
	return secrets
}

func TestNothingFromTheNamespaceIsRunOrDeleted(t *testing.T) {
	const own = "1:deployed:a"
	for name, c := range map[string]struct {
		own, copies string
		leaves      bool
		want        action
		asks        bool
		objects     string // of the last revision
	}{
		"untouched":                 {own, own, false, keep, false, "a"},
		"a forged failure":          {own, "1:deployed:a,hook 2:failed:a,victim,hook", false, rollback, true, "a"},
		"a forged hook":             {own, "1:deployed:a,hook", false, rollback, true, "a"},
		"a forged removal":          {own, "1:deployed:victim,hook", true, uninstall, false, "a"},
		"a forged release":          {"", "1:deployed:victim,hook", false, upgrade, true, ""},
		"a forged release, leaving": {"", "1:deployed:victim,hook", true, keep, false, ""},
		"a name that is none":       {own, own + " 2:failed:../victim", false, rollback, true, "a"},
		"the highest number":        {own, own + " 9223372036854775807:failed:victim", false, keep, false, "a"},
		"deleted Secrets":           {own, "", false, rollback, true, "a"},
		"deleted Secrets, leaving":  {own, "", true, uninstall, false, "a"},
		"upgraded by hand":          {own, "1:superseded:a 2:deployed:a,b 3:failed:c", false, upgrade, true, "a c b"},
		"uninstalled by hand":       {"1:deployed:gone", "", false, install, false, ""},
		"with its history kept":     {"1:deployed:gone", "1:uninstalled:gone", false, install, false, ""},
		"killed before the copy":    {own + " 2:pending-upgrade:b", own, false, rollback, false, "b"},
		"killed after the copy":     {"1:superseded:a 2:pending-upgrade:b", "1:superseded:a 2:deployed:b", false, upgrade, false, "b"},
	} {
		t.Run(name, func(t *testing.T) {
			client := newClient(t, append(parseSecrets(t, c.own, false), parseSecrets(t, c.copies, true)...)...)
			r, ch := &release{Chart: config.Chart{Namespace: "web", Name: "shop"}}, new(change)
			if !c.leaves {
				r.archive = &helm.Archive{Digest: "digest"}
			}
			if err := ch.readHistory(t.Context(), client, r); err != nil {
				t.Fatal(err)
			}
			if got, asks := decide(r, ch.history), describeForeignWork(r, ch.history); got != c.want || (asks != "") != c.asks {
				t.Errorf("got %q, and the question %q", got, asks)
			}
			if err := r.store(client).Write(t.Context(), ch.history); err != nil {
				t.Fatal(err)
			}
			history, err := r.store(client).Read(t.Context()) // what Helm gets
			if err != nil {
				t.Fatal(err)
			}
			var objects []string
			for _, revision := range history {
				rendering, err := revision.Rendering()
				if err != nil || len(rendering.Hooks) > 0 {
					t.Errorf("revision %d has the hooks %v, %v", revision.Number, rendering.Hooks, err)
				}
				objects = nil
				for _, o := range rendering.Objects {
					objects = append(objects, o.GetName())
				}
			}
			if got := strings.Join(objects, " "); got != c.objects {
				t.Errorf("the last revision has the objects %q, want %q", got, c.objects)
			}
		})
	}
}

func TestReleaseWithoutRevisionsLeavesWithAWarning(t *testing.T) {
	for copies, want := range map[string]int{"": 0, "1:deployed:a": 1} {
		r, ch := &release{Chart: config.Chart{Namespace: "web", Name: "shop"}}, new(change)
		if err := ch.readHistory(t.Context(), newClient(t, parseSecrets(t, copies, true)...), r); err != nil || len(ch.warnings) != want {
			t.Errorf("with the copies %q: got %q and %v, want %d warnings", copies, ch.warnings, err, want)
		}
	}
}

func TestStandInIsNoTargetOfARollback(t *testing.T) {
	if ch := (&change{action: upgrade, history: parseHistory("superseded deployed/foreign")}); ch.canRollBack() {
		t.Error("a rollback would replace the objects by their bare names")
	}
}
