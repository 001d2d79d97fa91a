package undelete

import (
	"fmt"
	"strings"
	"testing"
)

const (
	shop       = "kind: Namespace, metadata: {name: shop, creationTimestamp: '2026-01-01T00:00:00Z'}"
	shopClaim  = "kind: PersistentVolumeClaim, metadata: {namespace: shop, name: data, creationTimestamp: '2026-01-02T00:00:00Z'}, spec: {volumeName: v}"
	localClass = "apiVersion: storage.k8s.io/v1, kind: StorageClass, metadata: {name: local}, provisioner: slipway.dev/local"
	kept       = "slipway.dev/kept: x"
)

func localVolume(name, annotations string) string {
	return fmt.Sprintf("kind: PersistentVolume, metadata: {name: %s, creationTimestamp: '2026-01-02T00:00:00Z', "+
		"annotations: {pv.kubernetes.io/provisioned-by: slipway.dev/local, %s}}, status: {phase: Released}, "+
		"spec: {persistentVolumeReclaimPolicy: Delete, capacity: {storage: 1Gi}, claimRef: {namespace: shop, name: data, uid: u}}", name, annotations)
}

func TestKeptVolumes(t *testing.T) {
	const (
		rebound   = "create Namespace shop; rebind PersistentVolume v; create PersistentVolumeClaim shop/data"
		refused   = "create Namespace shop; refused PersistentVolumeClaim shop/data"
		newShop   = "kind: Namespace, metadata: {name: shop, creationTimestamp: '2026-01-03T00:00:00Z'}"
		newClaim  = "kind: PersistentVolumeClaim, metadata: {namespace: shop, name: data}, spec: {volumeName: w}"
		onlyClaim = "rebind PersistentVolume v; create PersistentVolumeClaim shop/data"
	)
	v := localVolume("v", kept)
	found := func(name string) string {
		return strings.Replace(localVolume(name, "slipway.dev/found-on: w-1"), "Policy: Delete", "Policy: Retain", 1)
	}
	whole := []string{shop, shopClaim, v}
	for name, c := range map[string]struct {
		past, live, names []string
		want              string
	}{
		"kept":                         {whole, []string{localClass, v}, nil, rebound},
		"being erased":                 {whole, []string{localClass, localVolume("v", kept+", slipway.dev/erase: now")}, nil, refused},
		"an older provisioner":         {whole, []string{localClass, localVolume("v", "")}, nil, refused + "; left v"},
		"volumes are turned off":       {whole, []string{localVolume("v", "")}, nil, rebound},
		"younger than the backup":      {[]string{shop}, []string{v}, nil, rebound},
		"in no backup":                 {nil, []string{v}, nil, rebound},
		"deleted before the backup":    {[]string{shop, v}, []string{shop, v}, nil, "left v"},
		"named":                        {[]string{shop, v}, []string{shop, v}, []string{"persistentvolume/v"}, onlyClaim},
		"of a former namespace":        {nil, []string{newShop, v}, []string{"persistentvolume/v"}, onlyClaim},
		"not for the next namespace":   {[]string{newShop}, []string{newShop, v}, nil, "left v"},
		"not for a new claim":          {[]string{shop}, []string{shop, newClaim, v}, nil, "left v"},
		"named, but its name is taken": {[]string{shop}, []string{shop, newClaim, v}, []string{"persistentvolume/v"}, "refused PersistentVolumeClaim shop/data; left v"},
		"found by a restore":           {[]string{shop}, []string{localClass, shop, found("v")}, nil, onlyClaim},
		"found, and in a later backup": {[]string{shop, found("v")}, []string{localClass, shop, found("v")}, []string{"persistentvolume/v"}, onlyClaim},
		"two found for one claim":      {[]string{shop}, []string{localClass, shop, found("v"), found("w")}, nil, "left v; left w"},
		"the other of two":             {[]string{shop, newClaim}, []string{shop, v, localVolume("w", kept)}, []string{"persistentvolume/v"}, onlyClaim + "; left w"},
	} {
		live := set(t, append(c.live, "kind: Namespace, metadata: {name: other}", "kind: PersistentVolumeClaim, metadata: {namespace: other, name: a}")...)
		p, err := NewPlan(set(t, c.past...), live, Selection{Namespace: "shop", Names: c.names}, Options{})
		if err != nil {
			t.Errorf("%s: %v", name, err)
			continue
		}
		var got []string
		for _, r := range p.Steps() {
			if r.Refused != "" {
				r.Action = "refused"
			}
			got = append(got, string(r.Action)+" "+r.ID)
		}
		for _, left := range p.DeletedVolumes() {
			got = append(got, "left "+left.Name)
		}
		if strings.Join(got, "; ") != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}
