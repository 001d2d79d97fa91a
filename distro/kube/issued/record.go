package issued

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/util/retry"
)

// ConfigMap is the name of the record in kube-system. Nodes and tokens cannot write it.
const ConfigMap = "slipway-issued"

const (
	listKey     = "certificates"
	sinceKey    = "since" // when an approver began to record; missing if none has
	editCommand = "kubectl -n kube-system edit configmap " + ConfigMap
)

// Limits of the list, in bytes. A ConfigMap holds 1 MiB. A name that has joined can add one more entry, for its serving certificate,
// which is at most 1.3 times as long as its first. So a token cannot bring the list to maxSize. With dual-stack, a name can add two.
const (
	joinSize          = 400 << 10
	dualStackJoinSize = 270 << 10
	maxSize           = 1000 << 10
)

// ErrFull means that the record has no room for a certificate.
var ErrFull = errors.New("the record of certificates is full. If somebody abuses a token, delete it: slipway token list. " +
	"Entries go when their certificates end. To remove some earlier: " + editCommand)

// Record is the record of one cluster. Several processes may use it at once.
type Record struct {
	Client kubernetes.Interface
	// Lifetime is the longest that a certificate of the controller manager lasts.
	Lifetime time.Duration
	// ControlPlanes are the names of the present control planes. Their own certificates are not recorded.
	ControlPlanes []string
	// DualStack is set if a serving certificate can have two addresses.
	DualStack bool
}

// Add records certificates, and drops those that have ended. It creates the ConfigMap if that is missing.
// The error is [ErrFull] only if the list would grow.
func (r Record) Add(ctx context.Context, certificates ...Certificate) error {
	return r.edit(ctx, func(data map[string]string) error { return add(data, certificates) })
}

// AddJoining is [Record.Add] for a certificate that a token asks for. It returns [ErrFull] early, which keeps room for existing nodes.
func (r Record) AddJoining(ctx context.Context, c Certificate) error {
	return r.edit(ctx, func(data map[string]string) error {
		err := add(data, []Certificate{c})
		if size := len(data[listKey]); err == nil && (size > joinSize || r.DualStack && size > dualStackJoinSize) {
			return ErrFull
		}
		return err
	})
}

// Begin notes that an approver records from now on, and adds the traces of earlier certificates, such as those of a cluster that
// kubeadm made. It does nothing the second time.
func (r Record) Begin(ctx context.Context) error {
	return r.edit(ctx, func(data map[string]string) error {
		if data[sinceKey] != "" {
			return nil
		}
		traces, err := r.traces(ctx)
		if err != nil {
			return err
		}
		data[sinceKey] = time.Now().UTC().Format(time.RFC3339)
		return add(data, traces)
	})
}

// List returns the certificates that may still be valid. If no approver has begun to record, it adds their traces.
func (r Record) List(ctx context.Context) ([]Certificate, error) {
	kept, _, err := r.get(ctx, ConfigMap)
	if err != nil {
		return nil, err
	}
	list, err := decode(kept.Data[listKey])
	if err != nil {
		return nil, fmt.Errorf("read ConfigMap %s: %w", ConfigMap, err)
	}
	var traces []Certificate
	if kept.Data[sinceKey] == "" {
		if traces, err = r.traces(ctx); err != nil {
			return nil, err
		}
	}
	return merge(list, traces, time.Now()), nil
}

func add(data map[string]string, more []Certificate) error {
	list, err := decode(data[listKey])
	if err != nil {
		return err
	}
	text := encode(merge(list, more, time.Now()))
	if len(text) > max(maxSize, len(data[listKey])) {
		return ErrFull
	}
	data[listKey] = text
	return nil
}

// edit changes the ConfigMap, and starts again after a conflict. It writes nothing if change fails or changes nothing.
func (r Record) edit(ctx context.Context, change func(data map[string]string) error) error {
	configs := r.Client.CoreV1().ConfigMaps(metav1.NamespaceSystem)
	conflict := func(err error) bool { return apierrors.IsConflict(err) || apierrors.IsAlreadyExists(err) }
	err := retry.OnError(wait.Backoff{Steps: 10, Duration: 10 * time.Millisecond, Factor: 1.5, Jitter: 1}, conflict, func() error {
		kept, found, err := r.get(ctx, ConfigMap)
		if err != nil {
			return err
		}
		data := map[string]string{}
		maps.Copy(data, kept.Data)
		if err := change(data); err != nil || maps.Equal(data, kept.Data) {
			return err
		}
		if kept.Data = data; found {
			_, err = configs.Update(ctx, kept, metav1.UpdateOptions{})
		} else {
			_, err = configs.Create(ctx, kept, metav1.CreateOptions{})
		}
		return err
	})
	if err != nil {
		return fmt.Errorf("write ConfigMap %s: %w", ConfigMap, err)
	}
	return nil
}

// get returns a ConfigMap of kube-system, or an empty one if it is not found.
func (r Record) get(ctx context.Context, name string) (_ *corev1.ConfigMap, found bool, err error) {
	kept, err := r.Client.CoreV1().ConfigMaps(metav1.NamespaceSystem).Get(ctx, name, metav1.GetOptions{})
	if err == nil {
		return kept, true, nil
	}
	empty := &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Namespace: metav1.NamespaceSystem, Name: name}}
	if apierrors.IsNotFound(err) {
		return empty, false, nil
	}
	return empty, false, fmt.Errorf("read ConfigMap %s: %w", name, err)
}
