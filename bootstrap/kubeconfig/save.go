package kubeconfig

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path/filepath"
	"slices"

	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/tools/clientcmd/api"

	"github.com/slipway/slipway/internal/base/durable"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/safefile"
)

// Save writes kubeconfig to path with mode 0600. It refuses to overwrite a file that is not a kubeconfig, or that has
// other contexts.
func Save(path string, kubeconfig []byte) error {
	saved, err := clientcmd.Load(kubeconfig)
	if err != nil {
		return err
	}
	have, err := clientcmd.LoadFromFile(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		have = api.NewConfig()
	case errors.Is(err, fs.ErrPermission):
		return err
	case err != nil:
		return &lostError{path, "it is no kubeconfig"}
	}
	for _, name := range slices.Sorted(maps.Keys(have.Contexts)) {
		if saved.Contexts[name] == nil {
			return &lostError{path, fmt.Sprintf("it also has the context %q, which would be lost", name)}
		}
	}
	if err := durable.MkdirAll(filepath.Dir(path), 0o700); err != nil { // ~/.kube, as kubectl makes it
		return err
	}
	return safefile.WriteSecret(path, kubeconfig, 0o600)
}

// lostError is a file that has more than what it would be replaced with.
type lostError struct{ path, why string }

func (e *lostError) Error() string {
	return fmt.Sprintf("%s was not changed: %s", e.path, e.why)
}

// ExitCode is for exit.Code.
func (*lostError) ExitCode() int { return exit.Input }

// Remedy says what to do.
func (*lostError) Remedy() string {
	return "name another file with --out, or add --merge to add the cluster to a kubeconfig that is there"
}
