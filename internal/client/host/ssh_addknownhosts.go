package host

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/crypto/ssh/knownhosts"

	"github.com/slipway/slipway/internal/base/durable"
	"github.com/slipway/slipway/internal/base/exit"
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
	again := new(Shared) // the files may have changed while somebody compared fingerprints
	text, err := os.ReadFile(file)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("read known_hosts: %w", err)
	}
	if len(text) > 0 && text[len(text)-1] != '\n' {
		text = append(text, '\n')
	}
	if keys[0].declared {
		if err := checkIsKnownHosts(file); err != nil {
			return err
		}
	}
	added, by := false, map[string]string{}
	for _, k := range keys {
		if other := by[k.Address]; other != "" && other != k.Fingerprint {
			return fmt.Errorf("%s was not changed: %s answered with two keys, %s and %s. Somebody may be in between: find out which is the machine's", file, k.Address, other, k.Fingerprint)
		}
		by[k.Address] = k.Fingerprint
		known, err := again.knownKeys(k.target)
		if err != nil {
			return err
		}
		switch refused := known.check(k.host, k.key); {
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

// checkIsKnownHosts refuses a file that shows neither by its name nor by its content that it holds host keys. A cluster
// file could otherwise have a line of its choice added to authorized_keys or to a shell's startup file.
func checkIsKnownHosts(file string) error {
	path := file
	if target, err := filepath.EvalSymlinks(file); err == nil {
		path = target
	} else if _, err := os.Lstat(file); err == nil {
		path = "" // a link to a file that does not exist
	}
	name := strings.ToLower(filepath.Base(path))
	if strings.Contains(name, "host") || strings.Contains(name, "known") {
		return nil
	}
	if lines, err := readKnownHosts(file); err != nil || len(lines) > 0 && !strings.HasPrefix(name, "authorized_keys") {
		return err
	}
	return exit.Errorf(exit.Input, "%s was not changed: it does not look like a known_hosts file", file).
		WithRemedy(`name a file such as "known_hosts" in the ssh block`)
}
