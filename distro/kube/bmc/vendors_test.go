package bmc

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
)

// vendor is a BMC with one system, which differs from the emulator as real ones do.
type vendor struct {
	link    string                                      // of the system; "" for the usual one
	fields  string                                      // more members of the system, which win over the usual ones
	action  func(r *http.Request, resetType string) int // the status of a reset; nil for 204
	initial Power
}

const etag = `W/"7"`

func (v vendor) handler() http.Handler {
	var power atomic.Value
	power.Store(v.initial)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch path := r.URL.Path; {
		case r.Method == http.MethodPost && strings.HasSuffix(path, "/1/Actions/ComputerSystem.Reset"):
			var asked struct{ ResetType string }
			status := http.StatusNoContent
			if json.NewDecoder(r.Body).Decode(&asked) != nil {
				status = http.StatusBadRequest
			} else if v.action != nil {
				status = v.action(r, asked.ResetType)
			}
			if status < 300 {
				power.Store(map[string]Power{"On": On, "ForceOn": On, "ForceOff": Off}[asked.ResetType])
			}
			w.WriteHeader(status)
		case path == "/redfish/v1/":
			fmt.Fprint(w, "{}")
		case path == systems && strings.HasSuffix(v.link, "/"):
			http.Redirect(w, r, systems+"/", http.StatusPermanentRedirect)
		case strings.TrimSuffix(path, "/") == systems:
			link := strings.Replace(v.link, "HOST", r.Host, 1)
			if link == "" {
				link = systems + "/1"
			}
			fmt.Fprintf(w, `{"Members": [{"@odata.id": %q}]}`, link)
		case strings.TrimSuffix(path, "/") == systems+"/1":
			w.Header().Set("ETag", etag)
			fields := v.fields
			if !strings.Contains(fields, `"Actions"`) {
				fields += `"Actions": {"#ComputerSystem.Reset": {"target": "` + systems + `/1/Actions/ComputerSystem.Reset"}},`
			}
			fmt.Fprintf(w, `{%s "PowerState": %q}`, fields, power.Load())
		default:
			http.NotFound(w, r)
		}
	})
}

// refusing answers with status where is reports true, and otherwise accepts the action.
func refusing(status int, is func(r *http.Request, resetType string) bool) func(*http.Request, string) int {
	return func(r *http.Request, resetType string) int {
		if is(r, resetType) {
			return status
		}
		return http.StatusAccepted
	}
}

func TestVendors(t *testing.T) {
	hasCondition := func(r *http.Request, _ string) bool { return r.Header.Get("If-Match") != "" }
	lacksETag := func(r *http.Request, _ string) bool { return r.Header.Get("If-Match") != etag }
	isPlainOn := func(_ *http.Request, resetType string) bool { return resetType == "On" }
	for name, v := range map[string]vendor{
		"refuses If-Match":      {action: refusing(http.StatusPreconditionFailed, hasCondition)},
		"demands If-Match, 412": {action: refusing(http.StatusPreconditionFailed, lacksETag)},
		"demands If-Match, 428": {action: refusing(http.StatusPreconditionRequired, lacksETag)},
		"has only ForceOn":      {action: refusing(http.StatusBadRequest, isPlainOn)},
		"other types":           {fields: `"OperatingSystem": {"@odata.id": "/x"}, "MemorySummary": {"TotalSystemMemoryGiB": "8"}, "UUID": null,`},
		"no target":             {fields: `"Actions": [],`},
		"trailing slashes":      {link: systems + "/1/"},
		"absolute link":         {link: "https://HOST" + systems + "/1"},
	} {
		t.Run(name, func(t *testing.T) {
			v.initial = On
			b, _ := serve(t, v.handler())
			for _, to := range []Power{Off, On} {
				if err := b.Switch(t.Context(), to); err != nil {
					t.Fatalf("switch %s: %v", to, err)
				}
				has(t, b, to)
			}
		})
	}
}

// TestRedirectedActionIsNoSuccess: HTTP clients follow such a redirect with GET, which switches nothing.
func TestRedirectedActionIsNoSuccess(t *testing.T) {
	mux := http.NewServeMux()
	mux.Handle("/", chassis("1"))
	mux.Handle("POST /", http.RedirectHandler("/redfish/v1/", http.StatusFound))
	b, _ := serve(t, mux)
	fails(t, b.Switch(t.Context(), Off), BadAnswer)
}

func TestRefusalHasTheBMCsMessage(t *testing.T) {
	for want, body := range map[string]string{
		"A license is missing.": `{"error": {"message": "See ExtendedInfo.", "@Message.ExtendedInfo": [{"Message": "A license is missing."}]}}`,
		"InsufficientPrivilege": `{"error": {"@Message.ExtendedInfo": [{"MessageId": "Base.1.4.InsufficientPrivilege"}]}}`,
		"Change the password.":  `{"error": {"message": "Change the password.", "@Message.ExtendedInfo": {}}}`,
		"No login with":         `{"error": {"message": "No login with ` + password + `\n\u001b` + strings.Repeat("x", 5000) + `"}}`,
	} {
		mux := http.NewServeMux()
		mux.Handle("/", chassis("1"))
		mux.HandleFunc("POST /", func(w http.ResponseWriter, _ *http.Request) {
			w.WriteHeader(http.StatusForbidden)
			_, _ = io.WriteString(w, body)
		})
		b, _ := serve(t, mux)
		err := b.Switch(t.Context(), Off)
		fails(t, err, LoginRefused)
		if !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("got %v, want %q in it", err, want)
		}
	}
}
