package record

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	corev1ac "k8s.io/client-go/applyconfigurations/core/v1"
	typedcorev1 "k8s.io/client-go/kubernetes/typed/core/v1"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/node"
)

// configMapKey is where the ConfigMap layout.RecordConfigMap holds the record.
const configMapKey = "record.json"

// apiTimeout limits one request for the ConfigMap. The control planes have the record, too.
const apiTimeout = 10 * time.Second

// holders returns the connected control planes of this cluster.
func holders(f *fleet.Fleet) []*fleet.Machine {
	return slices.DeleteFunc(f.ControlPlanes(), func(m *fleet.Machine) bool {
		return m.Host == nil || m.Agent == nil || m.ConnectErr != nil || m.CheckOwner() != nil
	})
}

// load returns the newest record that a control plane or the API has, or nil. ignored says which copies were invalid.
// api may be nil: then any API server that answers is asked.
func load(ctx context.Context, f *fleet.Fleet, api *kube.Client) (newest *Record, ignored []string, err error) {
	var mu sync.Mutex
	var otherFormat error
	consider := func(where string, text []byte, inAPI bool) {
		if len(text) == 0 {
			return
		}
		r, err := decode(text, f.Certs)
		mu.Lock()
		defer mu.Unlock()
		if errors.Is(err, errFormat) { // it may be the newest
			otherFormat = err
			return
		}
		if err != nil {
			ignored = append(ignored, fmt.Sprintf("the record of what was applied in %s is ignored: %v", where, err))
			return
		}
		// A copy has the same keys as its original. The other's record counts only in data that was just restored.
		planted := inAPI && newest != nil && r.Cluster != f.Certs.ClusterID()
		if r.newerThan(newest) && !planted {
			newest = r
		}
	}
	err = fleet.ForEach(holders(f), func(m *fleet.Machine) error {
		files, err := fleet.ReadFiles(ctx, m, []string{node.RecordFile})
		consider(m.Node.Name+":"+node.RecordFile, files[node.RecordFile], false)
		return err
	})
	if err != nil {
		return nil, nil, err
	}
	// A thief of the keys can forge the copy in the API at any time, so a forced rotation prefers the machines.
	if !f.Force || newest == nil {
		// A cluster without an API must still be repaired, so a failure here is no error.
		_ = withAPI(ctx, f, api, func(ctx context.Context, configMaps typedcorev1.ConfigMapInterface) error {
			kept, err := configMaps.Get(ctx, layout.RecordConfigMap, metav1.GetOptions{})
			if err == nil {
				consider("ConfigMap kube-system/"+layout.RecordConfigMap, []byte(kept.Data[configMapKey]), true)
			}
			return err
		})
	}
	if otherFormat != nil {
		return nil, nil, fleet.Overrule(ctx, f, otherFormat)
	}
	return newest, ignored, ctx.Err()
}

// store writes r to the connected control planes and to the API. One copy is enough. It warns of each control plane
// that fails, and of the API if apiExpected is set.
func store(ctx context.Context, f *fleet.Fleet, api *kube.Client, r *Record, apiExpected bool) error {
	text, err := encode(r, f.Certs)
	if err != nil {
		return err
	}
	var stored atomic.Bool
	failed := fleet.ForEach(holders(f), func(m *fleet.Machine) error {
		err := m.Agent.WriteRecord(ctx, text)
		if err == nil {
			stored.Store(true)
		}
		return err
	})
	err = withAPI(ctx, f, api, func(ctx context.Context, configMaps typedcorev1.ConfigMapInterface) error {
		wanted := corev1ac.ConfigMap(layout.RecordConfigMap, metav1.NamespaceSystem).
			WithData(map[string]string{configMapKey: string(text)})
		_, err := configMaps.Apply(ctx, wanted, metav1.ApplyOptions{FieldManager: kube.FieldManager, Force: true})
		return err
	})
	if err != nil && !stored.Load() {
		return fmt.Errorf("record what is applied: %w", errors.Join(failed, err))
	}
	if apiExpected {
		failed = errors.Join(failed, err)
	}
	if failed != nil {
		fleet.Warn(f.Sink, "not every copy of the record of what was applied could be written: "+failed.Error())
	}
	return nil
}

func withAPI(ctx context.Context, f *fleet.Fleet, api *kube.Client, do func(context.Context, typedcorev1.ConfigMapInterface) error) (err error) {
	ctx, cancel := context.WithTimeout(ctx, apiTimeout)
	defer cancel()
	if api == nil {
		if api, err = fleet.ReadyAPI(ctx, f); err != nil {
			return err
		}
	}
	return do(ctx, api.Typed.CoreV1().ConfigMaps(metav1.NamespaceSystem))
}
