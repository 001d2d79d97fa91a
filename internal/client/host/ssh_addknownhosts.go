package host

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"golang.org/x/crypto/ssh/knownhosts"

	"github.com/slipway/slipway/internal/base/durable"
	"github.com/slipway/slipway/internal/base/safefile"
)

// AddKnownHosts appends keys that [ScanHostKeys] returned to their known_hosts files, and creates missing files. Each file is
// replaced atomically. Keys that are known already are skipped. If a file has a different key for a machine, it stays
// unchanged and the error is a [*HostKeyError].
func AddKnownHosts(keys []HostKey) error {
	byFile := map[string][]HostKey{}
	for _, k := range keys {
		byFile[k.File] = append(byFile[k.File], k)
	}
	for _, file := range slices.Sorted(maps.Keys(byFile)) {
		if err := addKnownHosts(file, byFile[file]); err != nil {
			return err
		}
	}
	return nil
}

func addKnownHosts(file string, keys []HostKey) error {
	known, err := readKnownHosts(file) // again: it may have changed while somebody compared fingerprints
	if err != nil {
		return err
	}
	text, err := os.ReadFile(file)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("read known_hosts: %w", err)
	}
	if len(text) > 0 && text[len(text)-1] != '\n' {
		text = append(text, '\n')
	}
	added, by := false, map[string]string{}
	for _, k := range keys {
		if other := by[k.Address]; other != "" && other != k.Fingerprint {
			return fmt.Errorf("%s was not changed: %s answered with two keys, %s and %s. Somebody may be in between: find out which is the machine's", file, k.Address, other, k.Fingerprint)
		}
		by[k.Address] = k.Fingerprint
		switch refused := known.check(k.host, k.addr, k.key); {
		case refused == nil:
			continue
		case !refused.unknown():
			return refused
		}
		text = append(text, knownhosts.Line([]string{k.Address}, k.key)+"\n"...)
		added = true
	}
	if !added {
		return nil
	}
	if err := durable.MkdirAll(filepath.Dir(file), 0o700); err != nil { // ~/.ssh, as ssh makes it
		return fmt.Errorf("write known_hosts: %w", err)
	}
	if err := safefile.Edit(file, text); err != nil {
		return fmt.Errorf("write known_hosts: %w", err)
	}
	return nil
}
