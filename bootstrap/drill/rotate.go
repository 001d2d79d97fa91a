package drill

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/slipway/slipway/bootstrap/certs/rotate"
	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/state/journal"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/wait"
	"github.com/slipway/slipway/internal/drill/report"
	"github.com/slipway/slipway/internal/drill/traffic"
	"github.com/slipway/slipway/pki"
)

// podShare is the rate of the pod-like client, as a share of [Options.Rate].
const podShare = 0.25

// Rotate replaces all keys of the cluster while test traffic runs, and then tries to use the old ones. It refuses an
// unhealthy cluster, and one whose keys are being rotated already. If it is interrupted, the rotation stays unfinished.
func Rotate(ctx context.Context, f *fleet.Fleet, o Options) (*report.Report, error) {
	if err := errors.Join(journal.GuardRestore(f), journal.GuardRecovery(f), guardVersionChange(f)); err != nil {
		return nil, err
	}
	if err := connect(ctx, f); err != nil {
		return nil, err
	}
	if f.Certs.Rotation().Phase != pki.NotRotating {
		return nil, exit.New(exit.Input, "a rotation of keys is unfinished, so nothing was changed",
			fmt.Sprintf("end it first: slipway certs rotate -f %s && slipway certs rotate --finish -f %[1]s", f.Cluster.File))
	}
	if err := guardHealthy(ctx, f); err != nil {
		return nil, err
	}
	if err := fleet.EnsureKeys(ctx, f, false); err != nil {
		return nil, err
	}
	r := &rotation{old: f.Certs.Clone(), result: new(report.Rotation)}
	return underLoad(ctx, f, o, report.Report{Drill: "rotate", Rotation: r.result},
		scenario{rotates: true, extraLoad: r.prepare, run: r.run})
}

// rotation is the state of one [Rotate].
type rotation struct {
	old    *pki.Set
	pod    *traffic.PodClient
	pods   traffic.Pods // before the rotation
	result *report.Rotation
}

// prepare lists the users' pods, stores a Secret with the old key, and returns the load of a pod-like client.
func (r *rotation) prepare(ctx context.Context, d *drilling) (func(context.Context), error) {
	client, err := d.fleet.AnyAPI(ctx)
	if err != nil {
		return nil, err
	}
	if r.pods, err = traffic.ListUserPods(ctx, client.Typed); err != nil {
		return nil, err
	}
	secret := &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Name: "encrypted"}, StringData: map[string]string{"drill": "rotate"}}
	if _, err := client.Typed.CoreV1().Secrets(traffic.Namespace).Create(ctx, secret, metav1.CreateOptions{}); err != nil {
		return nil, fmt.Errorf("create a Secret: %w", err)
	}
	if r.pod, err = traffic.NewPodClient(ctx, client.Typed, d.access); err != nil {
		return nil, err
	}
	return func(ctx context.Context) { r.pod.Run(ctx, d.rec, d.Rate*podShare) },
		wait.Wait(ctx, event.Discard, wait.Condition{Name: "a service account can read", Test: r.pod.Read})
}

func (r *rotation) run(ctx context.Context, d *drilling) error {
	began := time.Now()
	if err := runPhases(ctx, d.fleet, rotate.Run); err != nil {
		return err
	}
	r.result.Seconds = time.Since(began).Seconds()
	if err := r.renewCredentials(ctx, d); err != nil {
		return err
	}
	if err := runPhases(ctx, d.fleet, rotate.Finish); err != nil {
		return err
	}
	client, err := d.fleet.AnyAPI(ctx)
	if err != nil {
		return err
	}
	pods, err := traffic.ListUserPods(ctx, client.Typed)
	if err != nil {
		return err
	}
	r.result.Pods, r.result.Restarted = len(r.pods), r.pods.Restarted(pods)
	return d.fleet.RunStage("prove", func(event.Sink) (err error) {
		r.result.Proofs, err = r.proveUseless(ctx, d)
		return err
	})
}

// runPhases calls run for all keys, and gives f the keys that it has saved in the state directory. The drill needs them
// after a failure, too, to remove its objects.
func runPhases(ctx context.Context, f *fleet.Fleet, run func(context.Context, *fleet.Fleet, rotate.Options) error) error {
	failed := run(ctx, f, rotate.Options{Keys: pki.Keys(), Wait: true})
	keys, err := f.ReadStoredCerts()
	if err == nil {
		err = f.UseKeys(keys)
	}
	return errors.Join(failed, err)
}

// renewCredentials gives the load a certificate and a token of the new keys, as people and kubelets must before the last
// phase. The load keeps the old CA.
func (r *rotation) renewCredentials(ctx context.Context, d *drilling) error {
	admin := d.fleet.Certs.SharedLeaf(pki.Admin)
	pair, err := tls.X509KeyPair(admin.Cert, admin.Key)
	if err != nil {
		return fmt.Errorf("the administrator's certificate: %w", err)
	}
	d.access.Renewed.Store(&pair)
	client, err := d.fleet.AnyAPI(ctx)
	if err != nil {
		return err
	}
	return r.pod.RenewToken(ctx, client.Typed)
}
