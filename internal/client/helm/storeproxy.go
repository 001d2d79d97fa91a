package helm

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/scheme"
)

// intercept answers Helm's requests for the release's Secrets from the store. It passes all others on to api.
func (s Store) intercept(api http.Handler) http.Handler {
	mux, secrets := http.NewServeMux(), "/api/v1/namespaces/"+s.Namespace+"/secrets"
	mux.Handle("/", api)
	mux.HandleFunc("GET "+secrets, func(w http.ResponseWriter, r *http.Request) {
		if selector := r.URL.Query().Get("labelSelector"); strings.Contains(selector, "owner=helm") {
			list, err := s.list(r.Context(), selector)
			respond(w, list, err)
			return
		}
		api.ServeHTTP(w, r)
	})
	mux.HandleFunc("POST "+secrets, func(w http.ResponseWriter, r *http.Request) {
		secret, err := readSecret(r)
		if number, ok := s.parseCopyName(secret.Name); ok && err == nil {
			secret = s.helmSecret(number, secret.Labels, secret.Data)
			respond(w, secret, s.create(r.Context(), number, secret))
			return
		}
		api.ServeHTTP(w, r)
	})
	mux.HandleFunc(secrets+"/{name}", func(w http.ResponseWriter, r *http.Request) {
		if number, ok := s.parseCopyName(r.PathValue("name")); ok {
			secret, err := s.serveRevision(r, number)
			respond(w, secret, err)
			return
		}
		api.ServeHTTP(w, r)
	})
	return mux
}

func (s Store) list(ctx context.Context, selector string) (*corev1.SecretList, error) {
	wanted, err := labels.Parse(selector)
	if err != nil {
		return nil, err
	}
	history, err := s.Read(ctx)
	list := &corev1.SecretList{TypeMeta: metav1.TypeMeta{APIVersion: "v1", Kind: "SecretList"}}
	for _, r := range history {
		if wanted.Matches(labels.Set(r.Labels)) {
			list.Items = append(list.Items, *r.secret)
		}
	}
	return list, err
}

// serveRevision reads, updates or deletes a revision that exists, and returns its Secret.
func (s Store) serveRevision(r *http.Request, number int) (*corev1.Secret, error) {
	history, err := s.Read(r.Context())
	if err != nil {
		return nil, err
	}
	revision := history.get(number)
	if revision == nil {
		return nil, apierrors.NewNotFound(corev1.Resource("secrets"), s.copyName(number))
	}
	switch r.Method {
	case http.MethodGet:
		return revision.secret, nil
	case http.MethodDelete:
		return revision.secret, s.delete(r.Context(), number)
	case http.MethodPut:
		secret, err := readSecret(r)
		if err != nil {
			return nil, err
		}
		secret = s.helmSecret(number, secret.Labels, secret.Data)
		return secret, s.update(r.Context(), number, secret)
	}
	return nil, apierrors.NewMethodNotSupported(corev1.Resource("secrets"), r.Method)
}

// readSecret decodes the body of r, which can be read again afterwards. The Secret is never nil.
func readSecret(r *http.Request) (*corev1.Secret, error) {
	secret := new(corev1.Secret)
	body, err := io.ReadAll(r.Body)
	if r.Body = io.NopCloser(bytes.NewReader(body)); err != nil {
		return secret, err
	}
	return secret, runtime.DecodeInto(scheme.Codecs.UniversalDeserializer(), body, secret)
}

// respond writes answer, or err if that is not nil, as an API server does.
func respond(w http.ResponseWriter, answer any, err error) {
	w.Header().Set("Content-Type", runtime.ContentTypeJSON)
	if err != nil {
		failure := apierrors.NewInternalError(err)
		errors.As(err, &failure)
		status := failure.Status()
		status.APIVersion, status.Kind, status.Message = "v1", "Status", err.Error()
		w.WriteHeader(int(status.Code))
		answer = status
	}
	_ = json.NewEncoder(w).Encode(answer) // it fails only if helm has ended
}
