package fleet

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"

	"github.com/slipway/slipway/internal/config"
)

// Credentials returns the secret inputs that the cluster file only names, by a description without secrets.
// There are none on a machine of the cluster, which does not have the operator's files.
func Credentials(f *Fleet) (map[string][]byte, error) {
	all := map[string][]byte{}
	if f.Here != "" {
		return all, nil
	}
	files := map[string]string{}
	for _, r := range f.Cluster.Registries {
		files["the password of registry "+r.Host] = r.PasswordFile
	}
	for _, p := range config.Peers(f.Cluster.AddressPools) {
		files["the password of router "+p.Router.String()] = p.PasswordFile
	}
	if b := f.Cluster.Backup; b != nil && b.S3 != nil {
		files["the credentials of the object store"] = b.S3.Credentials
	}
	for name, path := range files {
		if path == "" {
			continue
		}
		text, err := os.ReadFile(path)
		if err != nil {
			return nil, fmt.Errorf("read %s: %w", name, err)
		}
		all[name] = bytes.TrimSpace(text)
	}
	controllers, err := bmcs(f)
	if err != nil {
		return nil, err
	}
	for name, b := range controllers {
		if all["the BMC of "+name], err = json.Marshal(b); err != nil {
			return nil, err
		}
	}
	return all, nil
}
