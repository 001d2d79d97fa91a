package traffic

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/slipway/slipway/internal/drill/report"
)

// Where a written object holds its number, and what makes it heavy.
const (
	numberKey = "number"
	weightKey = "weight"
)

// APILoad sends alternating writes and reads of ConfigMaps to the API server, and tracks which writes were acknowledged.
type APILoad struct {
	rec    *report.Recorder
	client *oneShotClient
	ledger *ledger
	watch  *watcher
	access Access

	outstanding sync.Map // of request numbers, to when each was due

	// PaddingBytes is the number of extra bytes in each written object.
	PaddingBytes int
}

// NewAPILoad returns an [APILoad] that records its requests in rec. It does not connect yet.
func NewAPILoad(a Access, rec *report.Recorder) (*APILoad, error) {
	client, err := newOneShotClient(a)
	if err != nil {
		return nil, err
	}
	return &APILoad{rec: rec, client: client, ledger: newLedger(), access: a}, nil
}

// ExpectRestore declares that etcd is being restored to an earlier state. Writes acknowledged until kept must survive, and
// later ones may be lost. Call it only while the API is down.
func (a *APILoad) ExpectRestore(kept time.Time) { a.ledger.rewind(kept) }

// Run sends rate requests per second until ctx ends, and then waits for the outstanding ones.
func (a *APILoad) Run(ctx context.Context, rate float64) {
	pace(ctx, rate, 0, a.rec, func(n int, due time.Time) {
		a.outstanding.Store(n, due)
		defer a.outstanding.Delete(n)
		if n%2 == 0 {
			a.rec.Add(a.write(ctx, n/2, due))
		} else {
			a.rec.Add(a.read(ctx, due))
		}
	})
}

// HasWaitingRequests reports whether a request has been outstanding for more than [report.SlowSeconds].
func (a *APILoad) HasWaitingRequests() bool {
	for _, due := range a.outstanding.Range {
		if time.Since(due.(time.Time)).Seconds() > report.SlowSeconds {
			return true
		}
	}
	return false
}

func (a *APILoad) write(ctx context.Context, n int, due time.Time) report.Sample {
	e, number := a.ledger.take(n)
	want := &corev1.ConfigMap{
		ObjectMeta: metav1.ObjectMeta{Name: e.name, ResourceVersion: e.version, UID: e.uid},
		Data:       map[string]string{numberKey: strconv.FormatInt(number, 10)},
	}
	if a.PaddingBytes > 0 {
		want.Data[weightKey] = strings.Repeat("x", a.PaddingBytes)
	}
	s := attempt(ctx, a.rec, report.Sample{Kind: report.Write}, due, func(ctx context.Context, again bool) error {
		// By the version of the last acknowledged write: were one that timed out still under way, it could not
		// overwrite a later one.
		got, err := a.client.put(ctx, want)
		if again && (apierrors.IsConflict(err) || apierrors.IsAlreadyExists(err)) {
			got, err = a.taken(ctx, want, err)
		}
		if err == nil {
			a.ledger.acknowledge(e, number, got.UID, got.ResourceVersion)
		}
		return err
	})
	if s.Error != "" && s.Retry.Error != "" {
		a.ledger.abandon()
	}
	return s
}

// taken checks whether a retry's conflict means that the first attempt succeeded.
func (a *APILoad) taken(ctx context.Context, want *corev1.ConfigMap, conflict error) (*corev1.ConfigMap, error) {
	got, err := a.client.get(ctx, want.Name)
	if err == nil && got.Data[numberKey] != want.Data[numberKey] {
		err = conflict
	}
	return got, err
}

func (a *APILoad) read(ctx context.Context, due time.Time) report.Sample {
	e, any := a.ledger.pick()
	return attempt(ctx, a.rec, report.Sample{Kind: report.Read}, due, func(ctx context.Context, _ bool) error {
		if !any { // nothing is written yet: what every namespace has
			_, err := a.client.get(ctx, "kube-root-ca.crt")
			return err
		}
		got, err := a.client.get(ctx, e.name)
		if err != nil {
			return err
		}
		if wrong := compare(e, got); wrong != "" {
			a.ledger.misread(e, wrong)
		}
		return nil
	})
}

// compare says how what the API holds is older than, or other than, what it acknowledged; "" where it is not.
func compare(e entry, got *corev1.ConfigMap) string {
	number, err := strconv.ParseInt(got.Data[numberKey], 10, 64)
	switch {
	case e.acked > 0 && got.UID != e.uid:
		return fmt.Sprintf("%s: uid %s was acknowledged, and it is %s", e.name, e.uid, got.UID)
	case err != nil:
		return fmt.Sprintf("%s: number %d was acknowledged, and it holds %q", e.name, e.acked, got.Data[numberKey])
	case number < e.acked:
		return fmt.Sprintf("%s: number %d was acknowledged, and it holds %d", e.name, e.acked, number)
	}
	return ""
}
