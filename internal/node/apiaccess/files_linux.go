// Package apiaccess enforces the access list on a control plane. It keeps the machine's copy of the list, exchanges it
// with the other control planes through etcd, and writes the API server's files from it.
package apiaccess

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"time"

	"golang.org/x/sys/unix"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/node/files"
	"github.com/slipway/slipway/internal/node/machine"
	"github.com/slipway/slipway/pki"
	"github.com/slipway/slipway/pki/access"
)

const caPath = layout.PKI + "/ca"

// readKeys returns the keys that authenticate the list on this machine.
func readKeys(m machine.Machine) (access.Keys, error) {
	caKey, err := os.ReadFile(m.Path(caPath + ".key"))
	keyring, keyringErr := os.ReadFile(m.Path(pki.KeyringPath))
	if err := errors.Join(err, machine.Ignore(fs.ErrNotExist, keyringErr)); err != nil {
		return access.Keys{}, err
	}
	keys, err := pki.AccessKeysOf(keyring, caKey)
	if err != nil {
		return keys, fmt.Errorf("%s: %w", pki.KeyringPath, err)
	}
	return keys, nil
}

// Decode is [access.Decode] with the machine's keys.
func Decode(m machine.Machine, text []byte) (access.List, error) {
	keys, err := readKeys(m)
	if err != nil {
		return access.List{}, err
	}
	return access.Decode(text, keys)
}

// Read returns the machine's list. A file that is missing, empty or damaged is an error, because the empty list would
// give access back.
func Read(m machine.Machine) (access.List, error) {
	keys, err := readKeys(m)
	if err != nil {
		return access.List{}, err
	}
	return readList(m, keys)
}

func readList(m machine.Machine, keys access.Keys) (access.List, error) {
	text, err := os.ReadFile(m.Path(access.ListPath))
	if err != nil {
		return access.List{}, err
	}
	list, err := access.Decode(text, keys)
	if err == nil && len(text) == 0 {
		err = errors.New("the file is empty")
	}
	if err != nil {
		return access.List{}, fmt.Errorf("%s: %w", access.ListPath, err)
	}
	return list, nil
}

// Store merges a copy of the list into the machine's. It replaces a list that cannot be read. The error is
// [access.ErrOtherCA] if the machine lacks the keys of the copy.
func Store(m machine.Machine, text []byte) error {
	return withLock(m, func() error {
		keys, err := readKeys(m) // only once, because a rotation may begin meanwhile
		if err != nil {
			return err
		}
		more, err := access.Decode(text, keys)
		if err != nil {
			return fmt.Errorf("%w. If a rotation was interrupted, run slipway certs rotate again", err)
		}
		list, _ := readList(m, keys) // more comes from the other copies, which are all that is left then
		return write(m, access.ListPath, 0o600, list.Merge(more, time.Now()).Encode(keys))
	})
}

// Enforce writes the API server's files from the machine's list. The API server reads them again at once.
// Enforce is idempotent.
func Enforce(m machine.Machine) error {
	return withLock(m, func() error {
		list, err := Read(m)
		if err != nil {
			return err
		}
		if err := writeClientCAs(m, list); err != nil {
			return err
		}
		return writeAuthorization(m, list)
	})
}

// Update calls [Store], [Enforce] and [ReissueAdmin]. It does not wait for the lock of the machine, so a revocation
// works during any other operation.
func Update(m machine.Machine, text []byte) error {
	if err := Store(m, text); err != nil {
		return err
	}
	return repair(m)
}

// repair calls [Enforce] and [ReissueAdmin].
func repair(m machine.Machine) error {
	if err := Enforce(m); err != nil {
		return err
	}
	return ReissueAdmin(m)
}

func writeClientCAs(m machine.Machine, list access.List) error {
	ca, err := os.ReadFile(m.Path(caPath + ".crt"))
	if err != nil {
		return err
	}
	return write(m, access.ClientCAPath, 0o644, list.ClientCAs(ca))
}

func writeAuthorization(m machine.Machine, list access.List) error {
	if _, err := ensureWebhook(m); err != nil { // first, because the configuration names its file
		return err
	}
	authorizers, err := os.ReadFile(m.Path(access.AuthorizersPath))
	if err != nil {
		return err
	}
	text, err := list.Authorization(authorizers)
	if err != nil {
		return err
	}
	return write(m, access.AuthorizationPath, 0o600, text)
}

// ReissueAdmin gives admin.conf a new key and certificate if the machine's list has another name for it. It does
// nothing if the file is missing.
func ReissueAdmin(m machine.Machine) error {
	return withLock(m, func() error {
		list, err := Read(m)
		if err != nil || !list.MayRenameAdmin() {
			return err
		}
		text, err := os.ReadFile(m.Path(layout.AdminConf))
		if err != nil {
			return machine.Ignore(fs.ErrNotExist, err)
		}
		ca, err := readPair(m, caPath)
		if err != nil {
			return err
		}
		if text, err = pki.ReissueAdminKubeconfig(text, list.AdminName(), ca, time.Now()); err != nil {
			return fmt.Errorf("issue %s again: %w", layout.AdminConf, err)
		}
		if text == nil {
			return nil
		}
		return write(m, layout.AdminConf, 0o600, text)
	})
}

// HasReissuedAdmin reports whether admin.conf differs from wanted only by [ReissueAdmin].
func HasReissuedAdmin(m machine.Machine, wanted []byte) bool {
	list, err := Read(m)
	found, confErr := os.ReadFile(m.Path(layout.AdminConf))
	ca, caErr := os.ReadFile(m.Path(caPath + ".crt"))
	return errors.Join(err, confErr, caErr) == nil && list.MayRenameAdmin() &&
		pki.IsReissueOf(found, wanted, list.AdminName(), ca, time.Now())
}

// GeneratedPaths returns the paths of the files that [Enforce] writes.
func GeneratedPaths() []string {
	return []string{access.ClientCAPath, access.AuthorizationPath, access.WebhookPath, webhookKeyPath}
}

// readPair reads the files path.crt and path.key.
func readPair(m machine.Machine, path string) (pki.KeyPair, error) {
	cert, err := os.ReadFile(m.Path(path + ".crt"))
	key, keyErr := os.ReadFile(m.Path(path + ".key"))
	return pki.KeyPair{Cert: cert, Key: key}, errors.Join(err, keyErr)
}

// write replaces the file at path in one step, unless it has that content and mode.
func write(m machine.Machine, path string, mode fs.FileMode, content []byte) error {
	path = m.Path(path)
	info, statErr := os.Lstat(path)
	if found, err := os.ReadFile(path); err == nil && statErr == nil && info.Mode() == mode && bytes.Equal(found, content) {
		return nil
	}
	return files.Replace(path, uint32(mode), os.Getuid(), func(w io.Writer) error {
		_, err := w.Write(content)
		return err
	})
}

// withLock calls do while no other process changes the list or the files that are written from it. The lock is on the
// CA's key, which other users cannot open.
func withLock(m machine.Machine, do func() error) error {
	file, err := os.Open(m.Path(caPath + ".key"))
	if err != nil {
		return err
	}
	defer file.Close()
	if err := unix.Flock(int(file.Fd()), unix.LOCK_EX); err != nil {
		return fmt.Errorf("lock %s: %w", file.Name(), err)
	}
	return do()
}
