package desired

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"os"
	"slices"
	"strings"

	"github.com/slipway/slipway/bootstrap/reach"
	"github.com/slipway/slipway/components"
	"github.com/slipway/slipway/distro/kube/bmc"
	"github.com/slipway/slipway/internal/backup/schedule"
	"github.com/slipway/slipway/internal/backup/store/s3keys"
	"github.com/slipway/slipway/internal/base/secret"
	"github.com/slipway/slipway/internal/config"
)

// ReadObjectStore reads the credentials and the CA certificate of the S3 store for backups from the files that c names. If
// c names none, as on a node of the cluster, it reads those that an apply has installed locally. The result is zero if
// c has no such store.
func ReadObjectStore(c *config.Cluster) (o components.ObjectStore, err error) {
	b := c.Backup
	if b == nil || b.S3 == nil {
		return o, nil
	}
	if b.S3.Credentials == "" {
		return readInstalledObjectStore()
	}
	text, err := secret.Read(b.S3.Credentials)
	var keys s3keys.Keys
	if err == nil {
		keys, err = s3keys.Parse(text)
	}
	if err != nil {
		return o, fmt.Errorf("read the object store's credentials: %s: %w", b.S3.Credentials, err)
	}
	o.Credentials = keys.File() // the file's other profiles stay with the operator
	if b.S3.CA != "" {
		if o.CA, err = os.ReadFile(b.S3.CA); err != nil {
			return o, fmt.Errorf("read the object store's authority: %w", err)
		}
	}
	return o, nil
}

// readInstalledObjectStore reads the object store's credentials and CA that an apply has installed on this machine, if
// any.
func readInstalledObjectStore() (o components.ObjectStore, err error) {
	if o.Credentials, err = os.ReadFile(schedule.CredentialsPath); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return o, err
	}
	s, err := schedule.ReadSettings(schedule.SettingsPath)
	if errors.Is(err, fs.ErrNotExist) {
		return o, nil
	}
	if err == nil && s.Bucket != nil {
		o.CA = s.Bucket.CA
	}
	return o, err
}

// registryPasswords reads the registries' passwords, by host. For a user without a password file, as on a node of the
// cluster, it reads the password that an apply has installed locally, if any.
func registryPasswords(c *config.Cluster) (map[string]string, error) {
	passwords := map[string]string{}
	for _, r := range c.Registries {
		switch {
		case r.PasswordFile != "":
			password, err := config.ReadPassword(r.PasswordFile)
			if err != nil {
				return nil, fmt.Errorf("password of registry %s: %s: %w", r.Host, r.PasswordFile, err)
			}
			passwords[r.Host] = password
		case r.User != "":
			password, err := components.InstalledPassword(r, os.ReadFile)
			if err != nil {
				return nil, err
			}
			passwords[r.Host] = password
		}
	}
	return passwords, nil
}

// readBMCs reads the BMC logins that the cloud controller needs, by node name. A stored declaration has none.
func readBMCs(via *reach.Reach) (all map[string]bmc.BMC, err error) {
	all = map[string]bmc.BMC{}
	for _, n := range via.Cluster.Nodes {
		if n.BMC == nil || n.Role == config.LoadBalancer {
			continue
		}
		if all[n.Name], err = reach.ReadBMCLogin(n); err != nil {
			return nil, err
		}
	}
	return all, nil
}

// ReadCredentials reads the passwords and other secrets that the cluster file refers to. The keys of the result are
// descriptions that may be shown. The result is empty on a node of the cluster, which does not have the operator's
// files.
func ReadCredentials(via *reach.Reach) (map[string][]byte, error) {
	all := map[string][]byte{}
	if via.LocalNode != "" {
		return all, nil
	}
	files := map[string]string{}
	for _, r := range via.Cluster.Registries {
		files["the password of registry "+r.Host] = r.PasswordFile
	}
	for _, p := range config.Peers(via.Cluster.AddressPools) {
		files["the password of router "+p.Router.String()] = p.PasswordFile
	}
	if b := via.Cluster.Backup; b != nil && b.S3 != nil {
		files["the credentials of the object store"] = b.S3.Credentials
	}
	for name, path := range files {
		if path == "" {
			continue
		}
		text, err := secret.Read(path)
		if err != nil {
			return nil, fmt.Errorf("read %s: %s: %w", name, path, err)
		}
		all[name] = bytes.TrimSpace(text)
	}
	controllers, err := readBMCs(via)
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

// routerPasswords reads the BGP passwords that the cluster file names, by the router's address.
func routerPasswords(c *config.Cluster) (map[netip.Addr]string, error) {
	passwords := map[netip.Addr]string{}
	for _, p := range config.Peers(c.AddressPools) {
		if p.PasswordFile == "" {
			continue
		}
		password, err := config.ReadPassword(p.PasswordFile)
		if err != nil {
			return nil, fmt.Errorf("password of router %s: %s: %w", p.Router, p.PasswordFile, err)
		}
		passwords[p.Router] = password
	}
	return passwords, nil
}

// DescribeFiles returns the settings of host blocks and the files of flags, as [ReadCredentials] does with secrets.
func DescribeFiles(via *reach.Reach) map[string][]byte {
	all := map[string][]byte{}
	if via.LocalNode != "" {
		return all
	}
	for program, files := range via.Cluster.Files {
		for flag, file := range files {
			all["the file for --"+flag+" of "+program] = slices.Concat(append([][]byte{file.File.Content}, file.File.Parts...)...)
		}
	}
	for _, h := range via.Cluster.Hosts { // the declaration, whose settings are recorded, has none of these
		block := strings.TrimSpace("host " + h.Name)
		all["the nodes of "+block], all["the modules of "+block] = fmt.Append(nil, h.Nodes), fmt.Append(nil, h.Modules)
		for key, value := range h.Sysctls {
			all[key+" of "+block] = []byte(value)
		}
		for path, file := range h.Files {
			all[path+" of "+block] = fmt.Appendf(nil, "%o %s", file.Mode, file.Content)
		}
	}
	return all
}
