package kubeadm

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"text/template"

	"github.com/slipway/slipway/internal/config/kubeversion"
)

// kubeadmSource is the Go file with kubeadm's manifests of CoreDNS, in the default version of Kubernetes.
var kubeadmSource = sync.OnceValues(func() ([]byte, error) {
	dir, err := exec.Command("go", "list", "-C", "../../distro/kube", "-overlay=../overlay.json",
		"-modfile="+kubeversion.MinorOf(kubeversion.Default())+".mod", "-find", "-f", "{{.Dir}}",
		"k8s.io/kubernetes/cmd/kubeadm/app/phases/addons/dns").Output()
	if err != nil {
		return nil, err
	}
	return os.ReadFile(filepath.Join(strings.TrimSpace(string(dir)), "manifests.go"))
})

// kubeadmCorefile returns the Corefile that kubeadm writes, indented as in its ConfigMap.
func kubeadmCorefile(t *testing.T) string {
	t.Helper()
	source, err := kubeadmSource()
	if err != nil {
		t.Fatalf("read kubeadm's source: %v", err)
	}
	_, text, found := strings.Cut(string(source), "Corefile: |\n")
	if !found {
		t.Fatal("kubeadm's manifests.go has no Corefile")
	}
	text, _, _ = strings.Cut(text, "`")
	var out strings.Builder
	if err := template.Must(template.New("Corefile").Parse(text)).Execute(&out, map[string]string{"DNSDomain": "cluster.local"}); err != nil {
		t.Fatal(err)
	}
	return out.String()
}
