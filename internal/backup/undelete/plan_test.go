package undelete

import (
	"fmt"
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/yaml"

	"github.com/slipway/slipway/internal/client/kube"
)

func set(t *testing.T, objects ...string) *Set {
	t.Helper()
	var all []kube.Collection
	for _, text := range objects {
		o := new(unstructured.Unstructured)
		if !strings.Contains(text, "apiVersion") {
			text += ", apiVersion: v1"
		}
		if err := yaml.Unmarshal([]byte("{"+strings.Replace(text, "metadata: {", "metadata: {uid: u, ", 1)+"}"), o); err != nil {
			t.Fatal(text, err)
		}
		name := strings.ToLower(o.GetKind())
		all = append(all, kube.Collection{Resource: o.GroupVersionKind().GroupVersion().WithResource(name + "s"), Kind: o.GetKind(), Names: []string{name}, Objects: []*unstructured.Unstructured{o}})
	}
	return NewSet(all)
}

// TestData: a StatefulSet never starts on an empty volume while its data may exist.
func TestData(t *testing.T) {
	volume := func(name, policy, claim string) string {
		return fmt.Sprintf("kind: PersistentVolume, metadata: {name: %s}, spec: {local: {path: /a}, persistentVolumeReclaimPolicy: %s, claimRef: {namespace: default, name: %s, uid: u}}", name, policy, claim)
	}
	for name, c := range map[string]struct {
		policy string
		live   []string
		want   string // of the volume, the claim and the StatefulSet
	}{
		"gone":                    {"Delete", nil, "empty create"},
		"kept after the backup":   {"Delete", []string{volume("v", "Retain", "data-db-0")}, "rebind create create"},
		"replaced, and that kept": {"Delete", []string{volume("w", "Retain", "data-db-0")}, "rebind create create"},
		"only its object is gone": {"Retain", nil, "create create create"},
		"being wiped":             {"Delete", []string{volume("v", "Delete", "data-db-0")}, "refused refused"},
		"created anew beside it":  {"Retain", []string{volume("v", "Retain", "data-db-0"), "kind: PersistentVolumeClaim, metadata: {namespace: default, name: data-db-0}, spec: {}"}, "refused refused"},
		"another claim's":         {"Retain", []string{volume("v", "Retain", "other")}, "refused refused"},
		"another volume's":        {"Retain", []string{volume("w", "Retain", "other")}, "refused refused refused"},
	} {
		past := set(t, volume("v", c.policy, "data-db-0"), "kind: PersistentVolumeClaim, metadata: {namespace: default, name: data-db-0}, spec: {volumeName: v}",
			"apiVersion: apps/v1, kind: StatefulSet, metadata: {namespace: default, name: db}, spec: {volumeClaimTemplates: [{metadata: {name: data}}]}")
		p, err := NewPlan(past, set(t, c.live...), Selection{Names: []string{"statefulset/db"}}, Options{Overwrite: true})
		if err != nil {
			t.Fatal(err)
		}
		var got []string
		for _, r := range p.Steps() {
			if r.Refused != "" {
				r.Action = "refused"
			} else if r.Empty {
				r.Action = "empty"
			}
			got = append(got, string(r.Action))
		}
		if strings.Join(got, " ") != c.want {
			t.Errorf("%s: %+v, want %s", name, p.Steps(), c.want)
		}
	}
}

func TestWhatStaysDeleted(t *testing.T) {
	p, err := NewPlan(set(t,
		`apiVersion: batch/v1, kind: Job, metadata: {name: migrate}, status: {conditions: [{type: Complete, status: "True"}]}`,
		"kind: Pod, metadata: {name: web, ownerReferences: [{kind: ReplicaSet, controller: true}]}",
		"kind: Secret, metadata: {name: token}, type: bootstrap.kubernetes.io/token", "kind: Node, metadata: {name: w}",
	), set(t), Selection{}, Options{})
	if err != nil || len(p.steps) > 0 {
		t.Error(p.Steps(), err)
	}
}

func TestSecretsAreHashed(t *testing.T) {
	secret := func(value string) *Set {
		return set(t, "kind: Secret, metadata: {name: a, annotations: {copy: "+value+"}}, data: {a: "+value+"}")
	}
	found := Diff(secret("hunter1"), secret("hunter2"), Selection{}, NewRedactor())
	if len(found) != 1 || found[0].Before == found[0].After || strings.Contains(fmt.Sprint(found), "hunter") {
		t.Error(found)
	}
}

func TestOverwriteDeletesNoVolume(t *testing.T) {
	const db = "apiVersion: apps/v1, kind: StatefulSet, metadata: {name: db}, spec: {persistentVolumeClaimRetentionPolicy: {whenScaled: Delete}, replicas: "
	p, err := NewPlan(set(t, db+"3}"), set(t, db+"5}"), Selection{}, Options{Overwrite: true})
	if err != nil || p.steps[0].Writes() {
		t.Error(p.Steps(), err)
	}
}

// TestOwnObjectsAreLeftAlone: they are neither created nor overwritten, and a user who names one learns why.
func TestOwnObjectsAreLeftAlone(t *testing.T) {
	const applied = ", managedFields: [{manager: slipway, operation: Apply}]"
	configMap := func(name, metadata, value string) string {
		return "kind: ConfigMap, metadata: {namespace: default, name: " + name + metadata + "}, data: {a: " + value + "}"
	}
	past := set(t, configMap("record", "", "old"), configMap("dns", applied, "old"), configMap("taken", "", "old"), configMap("users", "", "old"))
	changed := set(t, configMap("record", "", "new"), configMap("dns", applied, "new"), configMap("taken", applied, "new"), configMap("users", "", "new"))
	options := Options{Overwrite: true, Reserved: func(o *unstructured.Unstructured) bool { return o.GetName() == "record" }}
	for name, live := range map[string]*Set{"changed": changed, "deleted": set(t, configMap("taken", applied, "new"))} {
		p, err := NewPlan(past, live, Selection{}, options)
		if err != nil || len(p.steps) != 1 || p.steps[0].ID != "ConfigMap default/users" {
			t.Errorf("%s: %+v, %v", name, p.Steps(), err)
		}
	}
	p, err := NewPlan(past, changed, Selection{Names: []string{"configmap/record"}}, options)
	if err != nil || len(p.steps) != 1 || !strings.Contains(p.steps[0].Refused, "belongs to Slipway") {
		t.Errorf("named: %+v, %v", p.Steps(), err)
	}
}

// TestClaimGetsOnlyItsOwnVolume: a tenant can name any volume in a claim, which then stays pending.
func TestClaimGetsOnlyItsOwnVolume(t *testing.T) {
	const claim = "kind: PersistentVolumeClaim, metadata: {namespace: default, name: data, creationTimestamp: '2026-01-02T00:00:00Z'}, spec: {volumeName: v}"
	const volume = "kind: PersistentVolume, metadata: {name: v, creationTimestamp: '2026-01-01T00:00:00Z'}, spec: {persistentVolumeReclaimPolicy: Retain"
	const released = volume + ", claimRef: {namespace: default, name: data, uid: earlier}}"
	for name, c := range map[string]struct{ past, live *Set }{
		"released by an earlier claim": {set(t, claim, released), set(t, released)},
		"deleted since":                {set(t, claim, released), set(t)},
		"available":                    {set(t, claim, volume+"}"), set(t, volume+"}")},
		"created since":                {set(t, claim), set(t, volume+"}")},
	} {
		p, err := NewPlan(c.past, c.live, Selection{Names: []string{"persistentvolumeclaim/data"}}, Options{})
		if err != nil || len(p.steps) != 1 {
			t.Errorf("%s: %+v, %v", name, p.Steps(), err)
		}
	}
}

// TestOwnersDoNotReachIntoOtherNamespaces: a tenant can name any cluster-scoped object as an owner.
func TestOwnersDoNotReachIntoOtherNamespaces(t *testing.T) {
	past := set(t, "kind: Namespace, metadata: {name: shop}", "kind: Namespace, metadata: {name: evil}",
		"kind: Pod, metadata: {namespace: evil, name: miner, ownerReferences: [{apiVersion: v1, kind: Namespace, name: shop, uid: u}]}")
	for _, sel := range []Selection{{Namespace: "shop"}, {Names: []string{"namespace/shop"}}} {
		p, err := NewPlan(past, set(t), sel, Options{})
		if err != nil || len(p.steps) != 1 || !strings.Contains(fmt.Sprint(p.steps[0].Notes), "evil") {
			t.Errorf("%+v: %+v, %v", sel, p.Steps(), err)
		}
	}
	p, err := NewPlan(past, set(t), Selection{Namespace: "evil", Names: []string{"namespace/shop"}}, Options{})
	if err != nil || len(p.steps) != 3 {
		t.Errorf("with its namespace named: %+v, %v", p.Steps(), err)
	}
}

func TestCronJobBringsItsClaim(t *testing.T) {
	past := set(t, "kind: PersistentVolumeClaim, metadata: {namespace: default, name: data}, spec: {}",
		"apiVersion: batch/v1, kind: CronJob, metadata: {namespace: default, name: report}, "+
			"spec: {jobTemplate: {spec: {template: {spec: {volumes: [{persistentVolumeClaim: {claimName: data}}]}}}}}")
	p, err := NewPlan(past, set(t), Selection{Names: []string{"cronjob/report"}}, Options{})
	if err != nil || len(p.Steps()) != 2 {
		t.Fatalf("got %+v, %v; want the claim and the CronJob", p, err)
	}
}

func TestSecondClusterIPIsTaken(t *testing.T) {
	service := func(name, first string) string {
		return fmt.Sprintf("kind: Service, metadata: {namespace: default, name: %s}, spec: {clusterIP: %s, clusterIPs: [%[2]s, 'fd00::9']}", name, first)
	}
	p, err := NewPlan(set(t, service("web", "10.96.0.8")), set(t, service("other", "10.96.0.9")), Selection{Names: []string{"service/web"}}, Options{})
	if err != nil {
		t.Fatal(err)
	}
	if notes := strings.Join(p.Steps()[0].Notes, ""); !strings.Contains(notes, "has fd00::9 now") {
		t.Errorf("got the notes %q, want that it gets another cluster IP", notes)
	}
}
