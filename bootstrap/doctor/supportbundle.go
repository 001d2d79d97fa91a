package doctor

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"
	corev1 "k8s.io/api/core/v1"

	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/base/redact"
	"github.com/slipway/slipway/internal/check/diagnose"
	"github.com/slipway/slipway/internal/client/host"
)

// machineFiles returns, by file name, the scripts that collect a machine's logs. None reads an application's log.
func machineFiles() map[string]string {
	return map[string]string{
		"kubelet.log":    "journalctl -q -u kubelet -n 2000",
		"containerd.log": "journalctl -q -u containerd -n 1000",
		"kernel.log":     "journalctl -q -k -n 500",
		"manifests.txt": `for p in etcd kube-apiserver kube-controller-manager kube-scheduler haproxy keepalived; do f=` + layout.Manifests + `/$p.yaml
			test ! -f $f || tail -v -n 500 $f; done`,
		"system-pods.log": `for p in etcd kube-apiserver kube-controller-manager kube-scheduler haproxy keepalived kube-proxy slipway-network coredns; do
			for f in /var/log/pods/kube-system_$p-*/$p/*.log; do test ! -f "$f" || tail -v -n 300 "$f"; done; done`,
		"versions.txt": "uname -a; cat /etc/os-release; kubelet --version; containerd --version",
	}
}

// BuildSupportBundle returns a support bundle: a tar.gz with the findings, the cluster's objects, system logs that it reads from
// the machines, and Slipway's version. It reads the cluster's Secrets to redact their values from every file, as it does the sensitive values of the cluster file.
func (x *Examination) BuildSupportBundle(ctx context.Context, version string) ([]byte, error) {
	contents := x.readMachines(ctx)
	sieve := redact.NewSieve()
	for _, text := range contents {
		sieve.AddText(text)
	}
	documents := x.documents(version)
	if err := sieve.AddYAML(documents); err != nil {
		return nil, err
	}
	if err := x.addSecrets(ctx, sieve); err != nil {
		why := redact.New(x.sensitive).Text(err.Error()) // the sieve has not seen this text
		x.skip("the support bundle against the cluster's Secrets", errors.New(why))
		contents["unredacted.txt"] = "These files may show values of the cluster's Secrets: " + why + "\n"
	}
	filter := sieve.Filter()
	for name, text := range contents {
		contents[name] = filter.Text(text)
	}
	for name, document := range documents {
		var err error
		if contents[name], err = filter.YAML(document); err != nil {
			return nil, fmt.Errorf("%s: %w", name, err)
		}
	}
	archive, err := pack(contents, x.Now)
	return archive, errors.Join(err, ctx.Err())
}

// documents returns the files of a support bundle that are made of the evidence, by name.
func (x *Examination) documents(version string) map[string]any {
	e := x.Evidence
	e.Logs = nil // applications log what they like
	documents := map[string]any{
		"findings.yaml": diagnose.Cluster(&e), "status.yaml": e.Status, "version.yaml": version, "events.yaml": e.Warnings.Items,
		"nodes.yaml": e.Nodes.Items, "workloads.yaml": e.Workloads, "services.yaml": e.Traffic, "claims.yaml": e.Claims.Items,
	}
	for _, m := range e.Machines {
		m.Drift = nil // whole files; the findings have the lines that differ
		documents["machines/"+m.Name+"/vitals.yaml"] = m
	}
	return documents
}

// pack returns a tar.gz of the files.
func pack(contents map[string]string, written time.Time) ([]byte, error) {
	var out bytes.Buffer
	packed := gzip.NewWriter(&out)
	w := tar.NewWriter(packed)
	for _, name := range slices.Sorted(maps.Keys(contents)) {
		header := &tar.Header{Name: "doctor/" + name, Mode: 0o600, Size: int64(len(contents[name])), ModTime: written}
		if err := w.WriteHeader(header); err != nil {
			return nil, err
		}
		if _, err := io.WriteString(w, contents[name]); err != nil {
			return nil, err
		}
	}
	err := errors.Join(w.Close(), packed.Close())
	return out.Bytes(), err
}

// readMachines returns the machines' files by name. They are not redacted yet.
func (x *Examination) readMachines(ctx context.Context) map[string]string {
	contents := map[string]string{}
	var all errgroup.Group
	all.SetLimit(32)
	for name, h := range x.hosts {
		for file, script := range machineFiles() {
			all.Go(func() error {
				defer exit.OnPanic()
				ctx, cancel := context.WithTimeout(ctx, timeout)
				defer cancel()
				var said host.LimitedBuffer
				err := h.Run(ctx, host.Command{Args: []string{"sh", "-c", script}, Stdout: &said, Root: true})
				text := string(said.Bytes())
				if err != nil {
					text += "\nincomplete: " + err.Error() + "\n"
				}
				x.mu.Lock()
				defer x.mu.Unlock()
				contents["machines/"+name+"/"+file] = text
				return nil
			})
		}
	}
	_ = all.Wait() // failures are in the files
	return contents
}

// addSecrets adds the sensitive values of the cluster file, those of all Secrets, and those of the pods' variables that are
// named like one.
func (x *Examination) addSecrets(ctx context.Context, sieve *redact.Sieve) error {
	for _, value := range x.sensitive {
		sieve.AddSecret(value)
	}
	if x.api == nil {
		return errors.New("they cannot be read without the API; read the bundle before you pass it on")
	}
	for _, p := range x.Pods.Items {
		for _, c := range slices.Concat(p.Spec.InitContainers, p.Spec.Containers) {
			for _, v := range c.Env {
				if redact.Sensitive(v.Name) {
					sieve.AddSecret(v.Value)
				}
			}
		}
	}
	return x.api.EachSecret(ctx, func(s *corev1.Secret) error {
		for key, value := range s.Data {
			if key != corev1.ServiceAccountNamespaceKey {
				sieve.AddSecret(string(value))
			}
		}
		return nil
	})
}
