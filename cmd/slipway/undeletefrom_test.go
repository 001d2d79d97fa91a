package main

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/yaml"

	"github.com/slipway/slipway/bootstrap/backup"
	"github.com/slipway/slipway/internal/backup/undelete"
	"github.com/slipway/slipway/internal/client/kube"
)

func TestUndeleteTakesTheNewestBackupWithTheObjects(t *testing.T) {
	collections := func(objects ...string) (all []kube.Collection) {
		for _, text := range objects {
			o := new(unstructured.Unstructured)
			if err := yaml.Unmarshal([]byte("{apiVersion: v1, "+text+"}"), o); err != nil {
				t.Fatal(err)
			}
			all = append(all, kube.Collection{Kind: o.GetKind(), Names: []string{strings.ToLower(o.GetKind())}, Objects: []*unstructured.Unstructured{o}})
		}
		return all
	}
	const (
		shop   = "kind: Namespace, metadata: {name: shop}"
		ending = "kind: Namespace, metadata: {name: shop, deletionTimestamp: '2026-01-01T00:00:00Z'}"
		secret = "kind: Secret, metadata: {namespace: shop, name: db}"
		volume = "kind: PersistentVolume, metadata: {name: v, annotations: {pv.kubernetes.io/provisioned-by: slipway.dev/local}}, " +
			"spec: {claimRef: {namespace: shop, name: data, uid: u}}"
	)
	backups := map[string][]string{"whole": {shop, secret}, "older": {shop, secret}, "no-secret": {shop}, "ending": {ending, secret}, "empty": nil}
	var live []kube.Collection
	read := func(name string) (compared, error) {
		if name == "damaged" {
			return compared{}, errors.New("it is damaged")
		}
		return compared{&backup.ArchivedObjects{Archive: name}, undelete.NewSet(collections(backups[name]...)), undelete.NewSet(live)}, nil
	}
	for _, c := range []struct {
		backups, names string
		live           []string
		want           string // a backup, or an error
	}{
		{"whole older", "secret/db", nil, "whole"},
		{"no-secret whole older", "secret/db", nil, "whole"},
		{"whole:copy no-secret:copy older", "secret/db", nil, "older"},
		{"no-secret whole", "", nil, "no-secret"},
		{"empty ending damaged whole older", "", nil, "whole"},
		{"empty no-secret", "secret/db", nil, "no backup has secret/db"},
		{"empty", "", nil, "no backup has the namespace shop"},
		{"", "", nil, "no backup of this cluster was found"},
		{"empty", "", []string{volume}, ""},
		{"", "", []string{volume}, ""},
		{"damaged", "", []string{volume}, "it is damaged"},
		{"damaged", "persistentvolume/v", []string{volume}, ""},
	} {
		live = collections(append(c.live, "kind: Namespace, metadata: {name: other}", "kind: PersistentVolumeClaim, metadata: {namespace: other, name: a}")...)
		selected := undelete.Selection{Namespace: "shop", Names: strings.Fields(c.names)}
		var candidates []backup.Candidate
		for _, name := range strings.Fields(c.backups) {
			name, reason, _ := strings.Cut(name, ":")
			candidates = append(candidates, backup.Candidate{Name: name, LeftOut: reason})
		}
		var said string
		warn := func(format string, args ...any) { said += fmt.Sprintf(format, args...) }
		past, err := newestWith(t.Context(), selected, candidates, read, warn)
		for mark, text := range map[string]string{"damaged": "it is damaged", ":copy": "copy. To use one, name it with --from"} {
			if all := fmt.Sprint(said, err); strings.Contains(c.backups, mark) && strings.Count(all, text) != 1 {
				t.Errorf("%q from %q: got %q, want %q once", c.names, c.backups, all, text)
			}
		}
		if err != nil && (c.want == "" || !strings.Contains(err.Error(), c.want)) {
			t.Errorf("%q from %q: %v, want %q", c.names, c.backups, err, c.want)
		}
		if err == nil && past.Archive != c.want {
			t.Errorf("%q from %q: got %q, want %q", c.names, c.backups, past.Archive, c.want)
		}
	}
}
