// Command registry serves images over TLS to those who log in, and forgets them when it ends. Tests fetch from it.
// Its arguments are the logins that it accepts, each USER:PASSWORD. It prints the login of each request.
package main

import (
	"crypto/rand"
	"flag"
	"fmt"
	"log"
	"net/http"
	"slices"

	"github.com/google/go-containerregistry/pkg/registry"
)

func main() {
	listen := flag.String("listen", "", "address")
	cert, key := flag.String("cert", "", "file with the certificate; none for plain HTTP"), flag.String("key", "", "file with its key")
	bearer := flag.Bool("bearer", false, "give tokens for logins, and answer a login anywhere else with 403, as ghcr.io does")
	flag.Parse()
	images, token := registry.New(), rand.Text()
	challenge := `Basic realm="images"`
	if *bearer {
		challenge = `Bearer realm="https://` + *listen + `/token",service="images"`
	}
	http.HandleFunc("/", func(w http.ResponseWriter, r *http.Request) {
		user, password, hasLogin := r.BasicAuth()
		if r.URL.Path == "/token" && r.Method == http.MethodPost {
			user, password = r.PostFormValue("username"), r.PostFormValue("password")
		}
		fmt.Printf("%s %s:%s\n", r.URL.Path, user, password)
		isKnown := slices.Contains(flag.Args(), user+":"+password)
		switch {
		case r.URL.Path == "/token" && isKnown:
			fmt.Fprintf(w, `{"token": %[1]q, "access_token": %[1]q}`, token)
		case *bearer && hasLogin:
			http.Error(w, "denied", http.StatusForbidden)
		case isKnown, r.Header.Get("Authorization") == "Bearer "+token:
			images.ServeHTTP(w, r)
		default:
			w.Header().Set("WWW-Authenticate", challenge)
			http.Error(w, "log in", http.StatusUnauthorized)
		}
	})
	if *cert == "" {
		log.Fatal(http.ListenAndServe(*listen, nil))
	}
	log.Fatal(http.ListenAndServeTLS(*listen, *cert, *key, nil))
}
