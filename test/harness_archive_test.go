//go:build lab || torture

package test

import (
	"os"
	"path/filepath"

	"filippo.io/age"

	"github.com/slipway/slipway/pki"
)

// archive makes an archive and the identity that opens it.
func (c *cluster) archive(file string) (path, identity string) {
	c.t.Helper()
	identity, recipient := c.key("identity")
	path = filepath.Join(c.dir, "res.slipway")
	c.must("backup", "create", "-f", file, "--recipients", recipient, path)
	return path, identity
}

// key writes an age identity to a file, and returns its path and its recipient.
func (c *cluster) key(name string) (path, recipient string) {
	c.t.Helper()
	key, err := age.GenerateX25519Identity()
	if err != nil {
		c.t.Fatal(err)
	}
	path = filepath.Join(c.dir, name)
	if err := os.WriteFile(path, []byte(key.String()+"\n"), 0o600); err != nil {
		c.t.Fatal(err)
	}
	return path, key.Recipient().String()
}

// caHash is the hash of the cluster's authority, as people can have it from any of its machines.
func (c *cluster) caHash(machine string) string {
	c.t.Helper()
	set, err := pki.FromCACertificate([]byte(c.exec(machine, "cat", "/etc/kubernetes/pki/ca.crt")))
	if err != nil {
		c.t.Fatal(err)
	}
	return set.CAHash()
}
