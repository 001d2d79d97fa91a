package fleet

import (
	"errors"
	"io"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"

	"k8s.io/client-go/rest"

	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/config"
)

// serverByName is an API server that behaves as its host name says.
type serverByName struct{}

func (serverByName) RoundTrip(r *http.Request) (*http.Response, error) {
	name, code := r.URL.Host, http.StatusOK
	switch {
	case name == "hangs", name == "without-etcd" && r.URL.Path != "/readyz":
		<-r.Context().Done()
		return nil, r.Context().Err()
	case name == "unready":
		code = http.StatusInternalServerError
	}
	header := http.Header{"Content-Type": {"application/json"}}
	return &http.Response{StatusCode: code, Header: header, Body: io.NopCloser(strings.NewReader("{}"))}, nil
}

func TestFindAPI(t *testing.T) {
	for servers, want := range map[string]string{
		"first second":        "first",
		"unready second":      "second",
		"hangs unready third": "third",
		"without-etcd second": "second",
		"hangs unready":       "",
		"":                    "",
	} {
		synctest.Test(t, func(t *testing.T) {
			var planes []*Machine
			for name := range strings.FieldsSeq(servers) {
				planes = append(planes, &Machine{Node: config.Node{Name: name}})
			}
			client, err := FindAPI(t.Context(), planes, func(m *Machine) (*kube.Client, error) {
				return kube.ConnectWithConfig(&rest.Config{Host: m.Node.Name, Transport: serverByName{}})
			})
			if want == "" && !errors.Is(err, ErrNoAPI) || want != "" && (err != nil || client.Server() != want) {
				t.Errorf("among %q: got %v, %v, want %q", servers, client, err, want)
			}
		})
	}
}
