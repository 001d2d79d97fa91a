package bmc

import (
	"encoding/pem"
	"errors"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"

	"github.com/slipway/slipway/distro/kube/bmc/emulator"
)

const password = "hunter2"

// chassis has systems that are on.
func chassis(ids ...string) http.Handler {
	var off sync.Map
	return emulator.BMC{
		User: "admin", Password: password,
		Switch: func(id string, on bool) error { off.Store(id, !on); return nil },
		Systems: func() (all []emulator.System, _ error) {
			for _, id := range ids {
				is, _ := off.Load(id)
				all = append(all, emulator.System{ID: id, On: is != true})
			}
			return all, nil
		},
	}.Handler()
}

func serve(t *testing.T, h http.Handler) (BMC, *httptest.Server) {
	s := httptest.NewUnstartedServer(h)
	s.Config.ErrorLog = log.New(io.Discard, "", 0)
	s.StartTLS()
	t.Cleanup(s.Close)
	ca := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: s.Certificate().Raw})
	return BMC{Address: s.Listener.Addr().String(), User: "admin", Password: password, CA: string(ca)}, s
}

func has(t *testing.T, b BMC, want Power) {
	t.Helper()
	if m, err := b.Read(t.Context()); err != nil || m.Power != want {
		t.Errorf("system %q: %+v, %v; want %s", b.System, m, err, want)
	}
}

func fails(t *testing.T, err error, want Reason) {
	t.Helper()
	if e, ok := errors.AsType[*Error](err); !ok || e.Reason != want || strings.Contains(e.What, password) || strings.ContainsAny(e.What, "\x1b\n") || len(e.What) > 500 {
		t.Errorf("%#.600v, want %s in one harmless line", err, want)
	}
}

func TestOnlyTheNamedSystemIsSwitched(t *testing.T) {
	a, _ := serve(t, chassis("a", "b"))
	b := a
	fails(t, a.Switch(t.Context(), Off), UnknownSystem)
	a.System, b.System = "a", "b"
	for _, to := range []Power{Off, Off, On} {
		if err := b.Switch(t.Context(), to); err != nil {
			t.Fatal(err)
		}
		has(t, a, On)
		has(t, b, to)
	}
}

func TestWrongSettings(t *testing.T) {
	right, server := serve(t, chassis("1"))
	for _, c := range []struct {
		want  Reason
		spoil func(*BMC)
	}{
		{LoginRefused, func(b *BMC) { b.Password = "other" }},
		{Unreachable, func(b *BMC) { b.Address = "127.0.0.1:1" }},
		{UnknownCertificate, func(b *BMC) { b.CA = "" }},
		{UnknownCertificate, func(b *BMC) { b.Fingerprint = "sha256:" + strings.Repeat("0", 64) }},
		{UnknownSystem, func(b *BMC) { b.System = "2" }},
	} {
		b := right
		c.spoil(&b)
		fails(t, b.Switch(t.Context(), Off), c.want)
	}
	right.CA, right.Fingerprint = "", Fingerprint(server.Certificate())
	has(t, right, On)
}

func TestHostileAnswers(t *testing.T) {
	thief := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { t.Error("a request went to another server") }))
	defer thief.Close()
	says := func(body string) http.HandlerFunc {
		return func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, body) }
	}
	for name, answer := range map[string]http.Handler{
		"redirect": http.RedirectHandler(thief.URL, http.StatusFound),
		"echo":     http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { http.Error(w, password, 500) }),
		"no state": says(`{}`), "null": says(`null`), "no JSON": says("<html>"), "escape": says(`{"PowerState": "\u001b[2JOff"}`),
		"huge": says(`{"PowerState": "Off", "Name": "` + strings.Repeat("x", maxAnswer) + `"}`),
	} {
		t.Run(name, func(t *testing.T) {
			mux := http.NewServeMux()
			mux.Handle("/", chassis("1"))
			mux.Handle(systems+"/1", answer)
			b, _ := serve(t, mux)
			_, err := b.Read(t.Context())
			fails(t, err, BadAnswer)
		})
	}
}
