package approver

import (
	"errors"
	"testing"

	certificatesv1 "k8s.io/api/certificates/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/fake"
	clienttesting "k8s.io/client-go/testing"

	"github.com/slipway/slipway/distro/kube/issued"
)

func joiningFrom(t *testing.T, address string) *certificatesv1.CertificateSigningRequest {
	csr := joining(t, "w-3", nil)
	csr.Annotations = map[string]string{issued.AddressAnnotation: address}
	return csr
}

func TestNameIsReservedUntilItHasANode(t *testing.T) {
	a := deciding(t)
	wantDecision(t, a, joiningFrom(t, "10.0.0.23"), "approved")
	wantDecision(t, a, joiningFrom(t, "10.0.0.24"), "refused: another machine is joining under this name: it is reserved for 10.0.0.23")
	wantDecision(t, a, joining(t, "w-3", nil), "refused: another machine")
	wantDecision(t, a, joiningFrom(t, "10.0.0.23"), "approved")

	wantDecision(t, a, renewal(t, "w-3", nil), "undecided")
	wantDecision(t, a, joiningFrom(t, "10.0.0.24"), "refused: another machine")

	a.nodes = deciding(t, node("w-3", "10.0.0.23")).nodes
	wantDecision(t, a, serving(t, "w-3", "10.0.0.23", nil), "approved")
	wantDecision(t, a, joiningFrom(t, "10.0.0.24"), "approved") // the API has no such Node any more
}

// Between this approver's read and its write, the name is reserved by another, or even has its Node.
func TestReservationRace(t *testing.T) {
	for want, meanwhile := range map[string]func(clienttesting.ObjectTracker) error{
		"refused: another machine": func(api clienttesting.ObjectTracker) error {
			return api.Update(corev1.SchemeGroupVersion.WithResource("configmaps"), &corev1.ConfigMap{
				ObjectMeta: metav1.ObjectMeta{Namespace: "kube-system", Name: issued.ReservationMap},
				Data:       map[string]string{"w-3": "9999-01-01T00:00:00Z 10.0.0.23"},
			}, "kube-system")
		},
		"refused: there is a Node": func(api clienttesting.ObjectTracker) error { return api.Add(node("w-3")) },
	} {
		a, raced := deciding(t), false
		client := a.client.(*fake.Clientset)
		client.PrependReactor("update", "configmaps", func(action clienttesting.Action) (bool, runtime.Object, error) {
			if raced || action.(clienttesting.UpdateAction).GetObject().(*corev1.ConfigMap).Name != issued.ReservationMap {
				return false, nil, nil
			}
			raced = true
			if err := meanwhile(client.Tracker()); err != nil {
				t.Fatal(err)
			}
			return true, nil, apierrors.NewConflict(corev1.Resource("configmaps"), issued.ReservationMap, errors.New("it was modified"))
		})
		wantDecision(t, a, joiningFrom(t, "10.0.0.24"), want)
	}
}
