package kube

import (
	"context"
	"errors"
	"net"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"testing"

	"k8s.io/client-go/rest"
)

func TestProxyOfTheEnvironmentIsIgnored(t *testing.T) {
	const proxy = "http://192.0.2.1:3128"
	if os.Getenv("HTTPS_PROXY") != proxy { // Go reads the variable once for each process
		again := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$")
		again.Env = append(os.Environ(), "HTTPS_PROXY="+proxy, "NO_PROXY=", "no_proxy=")
		if out, err := again.CombinedOutput(); err != nil {
			t.Fatalf("%v\n%s", err, out)
		}
		return
	}
	for want, named := range map[string]func(*http.Request) (*url.URL, error){
		"10.0.0.11:6443": nil,
		"192.0.2.2:1080": http.ProxyURL(&url.URL{Scheme: "http", Host: "192.0.2.2:1080"}),
	} {
		dialed := make(chan string, 1)
		client, err := ConnectWithConfig(&rest.Config{Host: "https://10.0.0.11:6443", Proxy: named,
			Dial: func(_ context.Context, _, address string) (net.Conn, error) {
				dialed <- address
				return nil, errors.New("no network")
			}})
		if err != nil {
			t.Fatal(err)
		}
		if client.CheckReady(t.Context()) == nil {
			t.Fatal("it is ready without a network")
		}
		if got := <-dialed; got != want {
			t.Errorf("it has connected to %s, want %s", got, want)
		}
	}
}
