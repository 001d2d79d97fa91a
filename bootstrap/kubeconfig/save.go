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
		return overwriteError(path, "it is no kubeconfig")
	}
	for _, name := range slices.Sorted(maps.Keys(have.Contexts)) {
		if saved.Contexts[name] == nil {
			return overwriteError(path, fmt.Sprintf("it also has the context %q, which would be lost", name))
		}
	}
	if err := durable.MkdirAll(filepath.Dir(path), 0o700); err != nil { // ~/.kube, as kubectl makes it
		return err
	}
	return safefile.WriteSecret(path, kubeconfig, 0o600)
}

// overwriteError returns the error about a file that holds more than its replacement would.
func overwriteError(path, why string) error {
	return exit.New(exit.Input, path+" was not changed: "+why,
		"name another file with --out, or add --merge to add the cluster to a kubeconfig that is there")
}
