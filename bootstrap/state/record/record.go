// Package record keeps what was applied to a cluster in the cluster itself: on every control plane, and in the API.
// The state directory is a cache of it. See docs/design/changes.md#the-state-and-the-record.
package record

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	corev1ac "k8s.io/client-go/applyconfigurations/core/v1"
	typedcorev1 "k8s.io/client-go/kubernetes/typed/core/v1"

	"github.com/slipway/slipway/bootstrap/reach"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/format"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/base/sanitize"
	"github.com/slipway/slipway/internal/client/agent"
	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/migrate"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/call"
	"github.com/slipway/slipway/internal/statedir"
	"github.com/slipway/slipway/pki"
)

// recordFormat is the version of Record that this program writes. It also reads the earlier one.
const recordFormat = 2

// historyLength is how many earlier entries a Record keeps.
const historyLength = 100

// Entry describes one command that changed the cluster.
type Entry struct {
	Serial     int64     `json:"serial"` // rises by one with each entry
	Time       time.Time `json:"time"`   // when the command began
	Command    string    `json:"command"`
	Operator   string    `json:"operator"`
	File       string    `json:"file,omitempty"` // keyed digest of the cluster file and its manifests; "" if none was applied
	Slipway    string    `json:"slipway"`        // release
	Kubernetes string    `json:"kubernetes"`
	// Bundles has the digests of the bundles that the command has installed, by architecture.
	Bundles map[string]string `json:"bundles,omitempty"`
	Source  *Source           `json:"source,omitempty"` // nil unless it is an apply of files in git
	Job     string            `json:"job,omitempty"`    // URL of the CI job
}

// String returns one line that says who ran which command, and when.
func (e Entry) String() string {
	who, from := e.Operator, ""
	if e.Job != "" {
		who = "The job " + e.Job
	}
	if e.Source != nil {
		from = " from commit " + e.Source.Commit.Short()
	}
	if e.Source != nil && !e.Source.Clean {
		from += " with edits"
	}
	return sanitize.Line(fmt.Sprintf("%s ran slipway %s%s at %s (serial %d)", who, e.Command, from,
		e.Time.UTC().Format("2006-01-02 15:04:05 MST"), e.Serial))
}

// Record is what the cluster stores about the commands that changed it: the last entry, the earlier ones, and the
// resulting state and settings.
type Record struct {
	Format  int    `json:"format"`
	Cluster string `json:"cluster"` // ID
	// Entry is zero if only [Decide] has written the record.
	Entry
	Revision int `json:"revision"` // orders the writes of one entry

	// State lacks the nodes if the record was lost, and only commands without a cluster file have run since.
	State    statedir.State     `json:"state"`
	Versions map[string]string  `json:"versions,omitempty"` // of the parts of the bundle, by name
	Settings map[string]Setting `json:"settings,omitempty"`
	History  []Entry            `json:"history,omitempty"` // earlier entries, oldest first
	// OverSSH is the entry that has last applied the settings, or nil if that command ran on a node.
	OverSSH *Entry `json:"overSSH,omitempty"`
}

// newerThan reports whether r was written after other, which may be nil.
func (r *Record) newerThan(other *Record) bool {
	return other == nil || cmp.Or(cmp.Compare(r.Serial, other.Serial), cmp.Compare(r.Revision, other.Revision),
		r.Time.Compare(other.Time)) > 0
}

// entries returns the history and the last entry, oldest first.
func (r *Record) entries() []Entry {
	if r.Serial == 0 {
		return nil
	}
	return append(slices.Clone(r.History), r.Entry)
}

// envelope is a stored Record. The MAC proves that a holder of the cluster's keys wrote it: others may be allowed to
// write ConfigMaps.
type envelope struct {
	Record json.RawMessage `json:"record"`
	MAC    []byte          `json:"mac"`
}

const macPurpose = "record"

func encode(r *Record, keys *pki.Set) ([]byte, error) {
	text, err := json.Marshal(r)
	if err != nil {
		return nil, err
	}
	return json.Marshal(envelope{text, keys.MAC(macPurpose, text)})
}

// errFormat says that a holder of the cluster's keys has written a Record of an unknown format.
var errFormat = errors.New("the record has another format")

// decode parses a stored Record. It refuses one that was not written with these keys. For one of an unknown format, the
// error is [errFormat].
func decode(text []byte, keys *pki.Set) (*Record, error) {
	var e envelope
	if err := json.Unmarshal(text, &e); err != nil {
		return nil, fmt.Errorf("it is damaged: %w", err)
	}
	if !keys.CheckMAC(macPurpose, e.Record, e.MAC) {
		return nil, errors.New("it was not written with the keys of this cluster")
	}
	current, err := migrate.Record(e.Record)
	if err == nil {
		err = format.Check(current, "format", recordFormat)
	}
	if err != nil {
		return nil, exit.Errorf(exit.Machine, "the cluster's record %w", err).WithKind(errFormat).
			WithRemedy("use the slipway that wrote it; nothing was changed")
	}
	r := new(Record)
	if err := json.Unmarshal(current, r); err != nil {
		return nil, err
	}
	return r, nil
}

// configMapKey is where the ConfigMap layout.RecordConfigMap holds the record.
const configMapKey = "record.json"

// apiTimeout limits one request for the ConfigMap. The control planes have the record, too.
const apiTimeout = 10 * time.Second

// holders returns those of planes that are connected, and belong to this cluster.
func holders(planes []*reach.Machine) []*reach.Machine {
	return slices.DeleteFunc(planes, func(m *reach.Machine) bool {
		return m.Host == nil || m.Agent == nil || m.ConnectErr != nil || m.CheckOwner() != nil
	})
}

// load returns the newest record that a control plane or the API has, or nil. Its state is merged with that of the other
// copies. ignored says which copies were invalid. It asks the API server that api returns, unless api is nil.
func load(ctx context.Context, via *reach.Reach, api *kube.Client) (newest *Record, ignored []string, err error) {
	var mu sync.Mutex
	var otherFormat error
	var states []statedir.State
	consider := func(where string, text []byte, inAPI bool) {
		if len(text) == 0 {
			return
		}
		r, err := decode(text, via.Certs)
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
		if inAPI { // it is part of the data that a restore or a recovery replaces
			r.State.CopyReplacement(new(statedir.State))
		}
		// A copy has the same keys as its original. The other's record counts only in data that was just restored.
		planted := inAPI && newest != nil && newest.Serial > 0 && r.Cluster != via.Certs.ClusterID()
		if !planted {
			states = append(states, r.State)
		}
		if r.newerThan(newest) && !planted {
			newest = r
		}
	}
	err = reach.ForEach(holders(via.ControlPlanes()), func(m *reach.Machine) error {
		files, err := reach.ReadFiles(ctx, m, []string{node.RecordFile})
		consider(m.Node.Name+":"+node.RecordFile, files[node.RecordFile], false)
		return err
	})
	if err != nil {
		return nil, nil, err
	}
	// A thief of the keys can forge the copy in the API at any time, so a forced rotation prefers the machines.
	if api != nil && (!via.Force || newest == nil) {
		// A cluster without an API must still be repaired, so a failure here is no error.
		_ = withConfigMaps(ctx, api, func(ctx context.Context, configMaps typedcorev1.ConfigMapInterface) error {
			kept, err := configMaps.Get(ctx, layout.RecordConfigMap, metav1.GetOptions{})
			if err == nil {
				consider("ConfigMap kube-system/"+layout.RecordConfigMap, []byte(kept.Data[configMapKey]), true)
			}
			return err
		})
	}
	if otherFormat != nil {
		return nil, nil, reach.Overrule(ctx, via, otherFormat)
	}
	for i := range states {
		newest.State.Merge(&states[i])
	}
	return newest, ignored, ctx.Err()
}

// store writes r to the connected control planes and to the API. One copy is enough. It warns of each control plane
// that fails, and of the API if apiExpected is set.
func store(ctx context.Context, via *reach.Reach, api *kube.Client, r *Record, apiExpected bool) error {
	text, err := encode(r, via.Certs)
	if err != nil {
		return err
	}
	var stored atomic.Bool
	failed := reach.ForEach(holders(via.ControlPlanes()), func(m *reach.Machine) error {
		err := agent.Do(ctx, m.Agent, call.WriteRecord, text)
		if err == nil {
			stored.Store(true)
		}
		return err
	})
	err = withConfigMaps(ctx, api, func(ctx context.Context, configMaps typedcorev1.ConfigMapInterface) error {
		if err := publishNotices(ctx, configMaps, r.State.Notices); err != nil {
			return err
		}
		return putConfigMap(ctx, configMaps, layout.RecordConfigMap, configMapKey, text)
	})
	if err != nil && !stored.Load() {
		return fmt.Errorf("record what is applied: %w", errors.Join(failed, err))
	}
	if apiExpected {
		failed = errors.Join(failed, err)
	}
	if failed != nil {
		event.Warn(via.Sink, "not every copy of the record of what was applied could be written: "+failed.Error())
	}
	return nil
}

func putConfigMap(ctx context.Context, configMaps typedcorev1.ConfigMapInterface, name, key string, text []byte) error {
	wanted := corev1ac.ConfigMap(name, metav1.NamespaceSystem).WithData(map[string]string{key: string(text)})
	_, err := configMaps.Apply(ctx, wanted, metav1.ApplyOptions{FieldManager: kube.FieldManager, Force: true})
	return err
}

func withConfigMaps(ctx context.Context, api *kube.Client, do func(context.Context, typedcorev1.ConfigMapInterface) error) error {
	ctx, cancel := context.WithTimeout(ctx, apiTimeout)
	defer cancel()
	if err := api.CheckServing(ctx); err != nil { // the control planes have the record, so nothing waits for the API
		return err
	}
	return do(ctx, api.Typed.CoreV1().ConfigMaps(metav1.NamespaceSystem))
}
