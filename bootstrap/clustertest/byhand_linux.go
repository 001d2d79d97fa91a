package clustertest

import (
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	bootstrapapi "k8s.io/cluster-bootstrap/token/api"
	"k8s.io/cluster-bootstrap/token/jws"

	"github.com/slipway/slipway/bootstrap/local/balancers"
	"github.com/slipway/slipway/bootstrap/reach"
	"github.com/slipway/slipway/components"
	"github.com/slipway/slipway/distro/kube/issued"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/inventory"
	"github.com/slipway/slipway/pki/access"
)

// This file has what commands on a machine need of Kubernetes: tokens, certificate requests, and pods that run once.

// local returns m as a process on it sees it.
func (m *machine) local() reach.Local {
	return reach.Local{Root: m.Root, Addresses: []netip.Prefix{netip.MustParsePrefix(m.address + "/24")}}
}

// The users of the API, besides the kubelets.
const (
	administrator = "administrator"
	joiner        = "a token"
	anonymous     = "anonymous"
)

// userOf returns who has the credentials of a.
func userOf(a kube.Access) string {
	block, _ := pem.Decode(a.Cert)
	switch {
	case a.Token != "":
		return joiner
	case block == nil:
		return anonymous
	}
	if cert, err := x509.ParseCertificate(block.Bytes); err == nil && strings.HasPrefix(cert.Subject.CommonName, access.NodePrefix) {
		return cert.Subject.CommonName
	}
	return administrator
}

const (
	clusterInfoKey = "configmaps/kube-public/" + bootstrapapi.ConfigMapClusterInfo
	declarationKey = "configmaps/kube-system/" + layout.DeclarationConfigMap
	requestsKey    = "certificatesigningrequests//"
)

// isAllowed reports whether a user needs no more rights for a request than joining and upgrading by hand have ever needed.
// old is the object at key.
func isAllowed(user, method, key string, old object) bool {
	reads := method == http.MethodGet
	asksForCertificate := strings.HasPrefix(key, requestsKey) && (reads || method == http.MethodPost)
	switch user {
	case administrator:
		return true
	case anonymous:
		return reads && key == clusterInfoKey
	case joiner:
		mayRead := key == declarationKey || key == "secrets/kube-system/"+layout.CertificatesSecret || strings.HasPrefix(key, "nodes//")
		return asksForCertificate || reads && mayRead
	}
	name := strings.TrimPrefix(user, access.NodePrefix)
	isOwn := key == "nodes//"+name || text(old, "spec", "nodeName") == name
	return asksForCertificate || isOwn || reads && !strings.HasPrefix(key, "secrets/") && key != lockKey
}

// isHidden reports whether r is a kubelet's read that the node authorizer forbids. old is the object at key.
func isHidden(user string, r *http.Request, key string, old object) bool {
	name, isKubelet := strings.CutPrefix(user, access.NodePrefix)
	if !isKubelet || r.Method != http.MethodGet {
		return false
	}
	switch resource, _, _ := strings.Cut(key, "/"); {
	case resource == "pods" && strings.HasSuffix(key, "/"):
		return !strings.Contains(r.URL.Query().Get("fieldSelector"), "spec.nodeName="+name)
	case resource == "pods": // also one that is gone; mirror pods are not stored
		return text(old, "spec", "nodeName") != name && (old != nil || !strings.HasPrefix(key, "pods/kube-system/"))
	case resource == "leases":
		return key != "leases/kube-node-lease/"+name
	default:
		return slices.Contains([]string{"poddisruptionbudgets", "daemonsets"}, resource) || strings.HasSuffix(resource, "webhookconfigurations")
	}
}

// signClusterInfo does the work of the bootstrap signer.
func (w *World) signClusterInfo(c *cluster) {
	info := c.store.objects[clusterInfoKey]
	if info == nil {
		return
	}
	signatures, _ := info["data"].(object)
	for name := range signatures {
		id, isSignature := strings.CutPrefix(name, bootstrapapi.JWSSignatureKeyPrefix)
		if isSignature && c.store.objects["secrets/kube-system/"+bootstrapapi.BootstrapTokenSecretPrefix+id] == nil {
			info = c.put(clusterInfoKey, merge(info, object{"data": object{name: nil}}))
		}
	}
	for key, token := range c.store.objects {
		if !strings.HasPrefix(key, "secrets/kube-system/"+bootstrapapi.BootstrapTokenSecretPrefix) {
			continue
		}
		id, secret := text(token, "stringData", bootstrapapi.BootstrapTokenIDKey), text(token, "stringData", bootstrapapi.BootstrapTokenSecretKey)
		if secret == "" {
			continue
		}
		signature := w.sign(signing{text(info, "data", bootstrapapi.KubeConfigKey), id, secret})
		if name := bootstrapapi.JWSSignatureKeyPrefix + id; text(info, "data", name) != signature {
			info = c.put(clusterInfoKey, merge(info, object{"data": object{name: signature}}))
		}
	}
}

// signing is what the signature of cluster-info depends on.
type signing struct{ kubeconfig, tokenID, tokenSecret string }

// sign returns the signature for s. It remembers it, because the controllers run before each request.
func (w *World) sign(s signing) string {
	if w.signatures[s] == "" {
		signature, err := jws.ComputeDetachedSignature(s.kubeconfig, s.tokenID, s.tokenSecret)
		w.assert(err)
		w.signatures[s] = signature
	}
	return w.signatures[s]
}

// issue returns a certificate signing request with the certificate that the CA has issued for it, or with its denial.
func (s apiServer) issue(c *cluster, request object) (object, error) {
	m := s.m
	ca, err := tls.X509KeyPair(m.file(layout.PKI+"/ca.crt"), m.file(layout.PKI+"/ca.key"))
	encoded, decodeErr := base64.StdEncoding.DecodeString(text(request, "spec", "request"))
	block, _ := pem.Decode(encoded)
	if err := errors.Join(err, decodeErr); err != nil || block == nil {
		return nil, fmt.Errorf("issue a certificate: %w", err)
	}
	asked, err := x509.ParseCertificateRequest(block.Bytes)
	if err != nil {
		return nil, err
	}
	if err := s.reserve(c, strings.TrimPrefix(asked.Subject.CommonName, access.NodePrefix), request); err != nil {
		return merge(request, object{"status": object{"conditions": []object{{"type": "Denied", "status": "True", "message": err.Error()}}}}), nil
	}
	lifetime := 365 * 24 * time.Hour
	if seconds, ok := field(request, "spec", "expirationSeconds").(float64); ok {
		lifetime = time.Duration(seconds) * time.Second
	}
	cert, err := x509.CreateCertificate(rand.Reader, &x509.Certificate{
		Subject: asked.Subject, NotBefore: time.Now(), NotAfter: time.Now().Add(lifetime),
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth},
	}, ca.Leaf, asked.PublicKey, ca.PrivateKey)
	return merge(request, object{"status": object{
		"conditions":  []object{{"type": "Approved", "status": "True"}},
		"certificate": pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert}),
	}}), err
}

// reserve does the approver's work on names: a token reserves one, and the first request of its node releases it.
func (s apiServer) reserve(c *cluster, name string, request object) error {
	const key = "configmaps/kube-system/" + issued.ReservationMap
	reserved, _, _ := unstructured.NestedStringMap(merge(object{"data": object{}}, c.store.objects[key]), "data")
	if s.user != joiner {
		delete(reserved, name)
	} else if c.store.objects["nodes//"+name] != nil {
		return errors.New("there is a Node " + name + " already")
	} else if err := issued.Reserve(reserved, name, text(request, "metadata", "annotations", issued.AddressAnnotation), time.Now()); err != nil {
		return err
	}
	data := object{}
	for name, entry := range reserved {
		data[name] = entry
	}
	c.put(key, object{"apiVersion": "v1", "kind": "ConfigMap", "data": data})
	return nil
}

// mirrorPod returns the mirror pod with that name, or nil.
func (w *World) mirrorPod(name string) object {
	for _, m := range w.machines {
		if pod, isOn := strings.CutSuffix(name, "-"+m.name); isOn && m.works(pod) {
			inputs := m.programs[pod].settings[components.InputsAnnotation]
			return object{
				"metadata": object{"annotations": object{components.InputsAnnotation: inputs}},
				"status":   object{"conditions": []object{{"type": "Ready", "status": "True"}}},
			}
		}
	}
	return nil
}

// runOneShots runs the pods on m that change their machine and end.
func (w *World) runOneShots(c *cluster, m *machine) {
	for _, kind := range []string{"balancer", "settle"} {
		key := "pods/kube-system/slipway-" + kind + "-" + m.name
		stored := c.store.objects[key]
		if stored == nil || text(stored, "status", "phase") != "" {
			continue
		}
		var pod corev1.Pod
		w.assert(runtime.DefaultUnstructuredConverter.FromUnstructured(stored, &pod))
		container := pod.Spec.Containers[0]
		w.assert(m.checkAgent([]byte(container.Command[0])))
		var output []byte
		var err error
		if kind == "balancer" {
			output, err = m.updateBalancer([]byte(container.Env[0].Value))
		} else {
			m.deleteSpared()
		}
		ended := object{"exitCode": 0, "message": string(output)}
		if err != nil {
			ended = object{"exitCode": 1, "message": err.Error()}
		}
		c.put(key, merge(stored, object{"status": object{
			"phase": "Succeeded", "containerStatuses": []object{{"state": object{"terminated": ended}}},
		}}))
	}
}

// updateBalancer models slipway node balancer, and returns its output.
func (m *machine) updateBalancer(declared []byte) ([]byte, error) {
	inv, err := inventory.Read(m.Machine)
	if err != nil {
		return nil, err
	}
	ca, manifest := balancers.Paths()
	seen := balancers.Facts{Cluster: inv.Cluster, CA: m.file(ca), Manifest: m.file(manifest),
		Images: map[string]string{}, Addresses: map[string]string{m.address: "eth0"}}
	for _, r := range m.resources {
		if r.Image != nil {
			seen.Images[r.Image.Ref] = r.Image.Manifest.Digest
		}
	}
	s, marks, err := balancers.State(declared, m.name, seen)
	if err != nil {
		return nil, err
	}
	if err := m.amend(s); err != nil {
		return nil, err
	}
	if err := balancers.SaveDeclaration(m.local(), declared, m.name); err != nil {
		return nil, err
	}
	return json.Marshal(marks)
}

// amend models converge.Amend.
func (m *machine) amend(s node.State) error {
	partial := m.partial
	s.Partial = true
	if err := m.converge(s); err != nil || m.last == nil {
		return err
	}
	last := *m.last
	last.Resources = slices.Clone(last.Resources)
	for _, r := range s.Resources {
		if i := slices.IndexFunc(last.Resources, func(o node.Resource) bool { return o.ID() == r.ID() }); i >= 0 {
			last.Resources[i] = r
		} else {
			last.Resources = append(last.Resources, r)
		}
	}
	m.last, m.partial = &last, partial
	return nil
}

// deleteSpared models converge.DeleteSparedImages.
func (m *machine) deleteSpared() {
	last := *m.last
	for _, id := range last.Spared {
		delete(m.resources, id)
	}
	last.Spared, m.last = nil, &last
}
