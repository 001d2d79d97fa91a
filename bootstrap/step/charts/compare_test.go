package charts

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/slipway/slipway/internal/client/helm"
)

// parseHistory makes a revision of each word, which is a status with an option: "old" for other values, and "foreign"
// for a stand-in.
func parseHistory(text string) (history helm.History) {
	for i, word := range strings.Fields(text) {
		r := &helm.Revision{Number: i + 1, Labels: map[string]string{helm.ChartLabel: "digest"}}
		status, option, _ := strings.Cut(word, "/")
		r.Info.Status = status
		switch option {
		case "old":
			r.Values = helm.Values{"old": true}
		case "foreign":
			r.Labels = nil
		}
		history = append(history, r)
	}
	return history
}

func TestDecide(t *testing.T) {
	for _, c := range []struct {
		history string
		leaves  bool
		want    action
		asks    string
	}{
		{history: "", want: install},
		{history: "deployed", want: keep},
		{history: "deployed/old", want: upgrade},
		{history: "failed", want: install},
		{history: "failed pending-install", want: install},
		{history: "superseded uninstalling", want: install},
		{history: "superseded/foreign uninstalled/foreign", want: install},
		{history: "deployed/old pending-upgrade", want: upgrade},
		{history: "deployed pending-upgrade/old", want: rollback},
		{history: "deployed failed/old pending-rollback", want: rollback},
		{history: "deployed superseded/old failed pending-rollback", want: rollback},
		{history: "superseded failed/old deployed", want: keep},
		{history: "superseded/old failed deployed/old", want: upgrade},
		{history: "superseded deployed/foreign", want: upgrade, asks: "Somebody has upgraded"},
		{history: "deployed failed/foreign", want: rollback, asks: "no helm is working"},
		{history: "deployed/foreign failed", want: upgrade},
		{history: "deployed/foreign", want: upgrade, asks: "is adopted"},
		{history: "deployed", leaves: true, want: uninstall},
		{history: "uninstalling", leaves: true, want: uninstall},
		{history: "superseded deployed/foreign", leaves: true, want: uninstall},
		{history: "uninstalled/foreign", leaves: true, want: keep},
		{history: "", leaves: true, want: keep},
	} {
		r, history := &release{archive: &helm.Archive{Digest: "digest"}}, parseHistory(c.history)
		if c.leaves {
			r.archive = nil
		}
		got, asks := decide(r, history), ""
		if got != keep {
			asks = describeForeignWork(r, history)
		}
		if got != c.want || !strings.Contains(asks, c.asks) || c.asks == "" && asks != "" {
			t.Errorf("%+v: got %q, and the question %q", c, got, asks)
		}
	}
}

func TestOnlyPlannedLossesAreAgreedTo(t *testing.T) {
	r := &release{}
	c := &Charts{agreed: map[string]bool{r.id() + " deletes PersistentVolumeClaim a": true}}
	ch := &change{action: upgrade, losses: []loss{{"PersistentVolumeClaim a", "a"}}}
	if risk := c.unagreed(ch.consents(r)); risk != "" {
		t.Error(risk)
	}
	if ch.losses = append(ch.losses, loss{"PersistentVolumeClaim b", "b"}); c.unagreed(ch.consents(r)) == "" {
		t.Error("a claim that was in no plan may be deleted")
	}
}

// packChart returns the .tgz file of a chart with these files.
func packChart(t *testing.T, files map[string]string) []byte {
	t.Helper()
	tree := fstest.MapFS{"db/Chart.yaml": {Data: []byte("{apiVersion: v2, name: db, version: 1.0.0}")}}
	for name, text := range files {
		tree["db/"+name] = &fstest.MapFile{Data: []byte(text)}
	}
	var packed bytes.Buffer
	zipped := gzip.NewWriter(&packed)
	entries := tar.NewWriter(zipped)
	if err := errors.Join(entries.AddFS(tree), entries.Close(), zipped.Close()); err != nil {
		t.Fatal(err)
	}
	return packed.Bytes()
}

// A release that does not change is not rendered, and still needs its namespaces and CRDs.
func TestUsedByUnchangedRelease(t *testing.T) {
	const crd = "{apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition, metadata: {name: %s}}"
	archive, err := helm.ParseArchive(packChart(t, map[string]string{
		"crds/own.yaml": fmt.Sprintf(crd, "own"), "crds/README.md": "No YAML map.",
		"charts/sub-1.0.0.tgz": string(packChart(t, map[string]string{"crds/sub.yaml": fmt.Sprintf(crd, "sub")})),
	}))
	if err != nil {
		t.Fatal(err)
	}
	history := parseHistory("deployed")
	history[0].Manifest = "{apiVersion: example.com/v1, kind: Database, metadata: {namespace: data, name: orders}}"
	r := &release{archive: archive, change: &change{action: keep, history: history}}
	r.Namespace = "shop"
	used, err := (&Charts{declared: []*release{r}}).Used()
	var names []string
	for _, o := range used {
		names = append(names, o.GetName())
	}
	if slices.Sort(names); err != nil || strings.Join(names, " ") != "orders own shop sub" {
		t.Errorf("got %v, %v", names, err)
	}
}
