package kube

import (
	"crypto/rand"
	"crypto/subtle"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httputil"
	"net/url"
	"os"

	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"
	"k8s.io/client-go/util/cert"

	"github.com/slipway/slipway/internal/base/exit"
)

// StartProxy lets another program use the client's connection and credentials. It serves the API on a loopback port, and
// writes a kubeconfig with a random token for that port to path. The token is worthless after stop, or once this
// process has ended. So no key is written, and a program that outlives this process cannot change the cluster.
//
// Each of filters wraps the API's handler, and may answer requests itself.
func (c *Client) StartProxy(path string, filters ...func(api http.Handler) http.Handler) (stop func() error, err error) {
	upstream, ok := c.Typed.Discovery().RESTClient().(*rest.RESTClient)
	target, err := url.Parse(c.server)
	if !ok || err != nil {
		return nil, fmt.Errorf("the client of %s has no connection to share", c.server)
	}
	chain, key, err := cert.GenerateSelfSignedCertKey("127.0.0.1", nil, nil)
	if err != nil {
		return nil, err
	}
	pair, err := tls.X509KeyPair(chain, key)
	if err != nil {
		return nil, err
	}
	listener, err := tls.Listen("tcp", "127.0.0.1:0", &tls.Config{Certificates: []tls.Certificate{pair}})
	if err != nil {
		return nil, err
	}
	token := rand.Text()
	if err := writeProxyKubeconfig(path, listener.Addr(), chain, token); err != nil {
		return nil, errors.Join(err, listener.Close())
	}
	quiet := log.New(io.Discard, "", 0) // the other program gets the errors
	var proxy http.Handler = &httputil.ReverseProxy{
		Transport: upstream.Client.Transport, FlushInterval: -1, ErrorLog: quiet,
		Rewrite: func(r *httputil.ProxyRequest) {
			r.SetURL(target)
			r.Out.Header.Del("Authorization")
		},
		ErrorHandler: func(w http.ResponseWriter, _ *http.Request, err error) {
			http.Error(w, err.Error(), http.StatusBadGateway)
		},
	}
	for _, filter := range filters {
		proxy = filter(proxy)
	}
	server := &http.Server{ReadHeaderTimeout: requestTimeout, ErrorLog: quiet}
	server.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if subtle.ConstantTimeCompare([]byte(r.Header.Get("Authorization")), []byte("Bearer "+token)) != 1 {
			http.Error(w, "wrong token", http.StatusUnauthorized)
			return
		}
		proxy.ServeHTTP(w, r)
	})
	served := make(chan error, 1)
	go func() {
		defer exit.OnPanic()
		served <- server.Serve(listener)
	}()
	return func() error {
		closed := server.Close()
		if err := <-served; !errors.Is(err, http.ErrServerClosed) {
			return err
		}
		return closed
	}, nil
}

func writeProxyKubeconfig(path string, address net.Addr, ca []byte, token string) error {
	const name = "slipway"
	text, err := clientcmd.Write(clientcmdapi.Config{
		Clusters:       map[string]*clientcmdapi.Cluster{name: {Server: "https://" + address.String(), CertificateAuthorityData: ca}},
		AuthInfos:      map[string]*clientcmdapi.AuthInfo{name: {Token: token}},
		Contexts:       map[string]*clientcmdapi.Context{name: {Cluster: name, AuthInfo: name}},
		CurrentContext: name,
	})
	if err != nil {
		return err
	}
	return os.WriteFile(path, text, 0o600)
}
