// Package debian unpacks Debian packages for the images of a bundle.
package debian

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/slipway/slipway/internal/base/durable"
	"github.com/slipway/slipway/internal/base/event"
)

// Unpacker unpacks lists of Debian packages into root file systems, and caches them.
type Unpacker struct {
	Lists string // directory of NAME.txt: package names, # comments
	Cache string
	Arch  string // GOARCH, which Debian names alike for those we support
}

// Root is a root file system with the packages of one list and their dependencies.
type Root struct {
	Path     string            // tar archive as mmdebstrap left it
	Versions map[string]string // of the packages on the list and of those that they need
	Cached   bool
	Stale    bool // Debian's mirror was unreachable, so newer versions may exist
}

// Unpack returns a root file system with the current versions of the packages in the named list. It runs mmdebstrap
// unless the cache has those versions. Without a network, it warns and returns the last cached result.
func (d Unpacker) Unpack(ctx context.Context, list string, sink event.Sink) (Root, error) {
	wanted, err := d.read(list)
	if err != nil {
		return Root{}, err
	}
	versions, err := d.resolve(ctx, wanted)
	if err != nil {
		last, lastErr := d.last(wanted)
		if lastErr != nil || ctx.Err() != nil {
			return Root{}, fmt.Errorf("packages of %s: %w", list, err)
		}
		problem, _, _ := strings.Cut(err.Error(), "\n")
		sink.Emit(event.Event{Kind: event.Warning, Subject: "packages " + list,
			Message: "using those of an earlier build, for Debian could not be asked: " + problem})
		return last, nil
	}
	base := d.base(wanted) + "-" + versionsKey(versions)
	if _, err := os.Stat(base + ".json"); err == nil {
		return Root{Path: base + ".tar", Versions: versions, Cached: true}, nil
	}
	if err := d.bootstrap(ctx, versions, base+".tar"); err != nil {
		return Root{}, fmt.Errorf("packages of %s: %w", list, err)
	}
	note, err := json.Marshal(versions)
	if err != nil {
		return Root{}, err
	}
	// Written last: the note says that the archive is whole.
	return Root{Path: base + ".tar", Versions: versions}, durable.WriteFile(base+".json", note, 0o644)
}

// last returns the newest cached root file system for wanted.
func (d Unpacker) last(wanted []string) (Root, error) {
	notes, err := filepath.Glob(d.base(wanted) + "-*.json")
	if err != nil || len(notes) == 0 {
		return Root{}, errors.Join(err, os.ErrNotExist)
	}
	newest, err := newestOf(notes)
	if err != nil {
		return Root{}, err
	}
	note, err := os.ReadFile(newest)
	if err != nil {
		return Root{}, err
	}
	r := Root{Path: strings.TrimSuffix(newest, ".json") + ".tar", Cached: true, Stale: true}
	return r, json.Unmarshal(note, &r.Versions)
}

func newestOf(paths []string) (newest string, err error) {
	var at int64
	for _, path := range paths {
		info, err := os.Stat(path)
		if err != nil {
			return "", err
		}
		if t := info.ModTime().UnixNano(); t > at {
			newest, at = path, t
		}
	}
	return newest, nil
}

var packageName = regexp.MustCompile(`^[a-z0-9][a-z0-9+.-]+$`)

// read returns the package names of the list.
func (d Unpacker) read(list string) ([]string, error) {
	path := filepath.Join(d.Lists, list+".txt")
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, fmt.Errorf("read package list: %w", err)
	}
	var names []string
	for i, line := range strings.Split(string(text), "\n") {
		line, _, _ = strings.Cut(line, "#")
		for _, name := range strings.Fields(line) {
			if !packageName.MatchString(name) {
				return nil, fmt.Errorf("%s:%d: %q is no Debian package name", path, i+1, name)
			}
			names = append(names, name)
		}
	}
	if len(names) == 0 {
		return nil, fmt.Errorf("%s: lists no package", path)
	}
	return names, nil
}

// base is where in the cache root filesystems of wanted lie, whatever their versions.
func (d Unpacker) base(wanted []string) string {
	sum := sha256.Sum256([]byte(Suite + " " + d.Arch + " " + strings.Join(wanted, " ")))
	return filepath.Join(d.Cache, hex.EncodeToString(sum[:8]))
}

func versionsKey(versions map[string]string) string {
	var lines bytes.Buffer
	for _, name := range slices.Sorted(maps.Keys(versions)) {
		fmt.Fprintln(&lines, name, versions[name])
	}
	sum := sha256.Sum256(lines.Bytes())
	return hex.EncodeToString(sum[:8])
}
