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
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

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

// Suite is the Debian release whose packages go into images. mmdebstrap adds its updates and
// security archives by itself.
const Suite = "bookworm"

// installLine is what apt's simulation prints for a package and its version:
// Inst haproxy (2.6.12-1+deb12u4 Debian-Security:12/oldstable-security [amd64])
var installLine = regexp.MustCompile(`(?m)^Inst (\S+) (?:\[\S+\] )?\((\S+) `)

// resolve asks Debian which versions of which packages it would install for wanted.
func (d Unpacker) resolve(ctx context.Context, wanted []string) (map[string]string, error) {
	out, err := d.mmdebstrap(ctx, "--simulate", "--verbose", "--include="+strings.Join(wanted, ","), Suite, "-")
	if err != nil {
		return nil, err
	}
	versions := map[string]string{}
	for _, m := range installLine.FindAllSubmatch(out, -1) {
		versions[string(m[1])] = string(m[2])
	}
	for _, name := range wanted {
		if versions[name] == "" {
			return nil, fmt.Errorf("mmdebstrap did not say which version of %s it would install", name)
		}
	}
	return versions, nil
}

// bootstrap unpacks exactly these versions into a tar archive at path. Packages are extracted, not
// installed: no maintainer script runs, so nothing of this machine or this moment gets in.
func (d Unpacker) bootstrap(ctx context.Context, versions map[string]string, path string) error {
	var include []string
	for name, version := range versions {
		include = append(include, name+"="+version)
	}
	slices.Sort(include)
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return err
	}
	unfinished := path + ".part"
	if _, err := d.mmdebstrap(ctx, "--include="+strings.Join(include, ","), "--format=tar", Suite, unfinished); err != nil {
		return errors.Join(err, os.RemoveAll(unfinished))
	}
	if err := durable.Sync(unfinished); err != nil {
		return err
	}
	return durable.Rename(unfinished, path)
}

// mmdebstrap runs it and returns what it printed.
func (d Unpacker) mmdebstrap(ctx context.Context, args ...string) ([]byte, error) {
	// No program of a package runs, so another architecture needs no emulator.
	args = append([]string{"--variant=extract", "--skip=check/qemu", "--architectures=" + d.Arch}, args...)
	cmd := exec.CommandContext(ctx, "mmdebstrap", args...)
	cmd.Env = append(os.Environ(), "SOURCE_DATE_EPOCH=0", "LC_ALL=C")
	cmd.Cancel = func() error { return cmd.Process.Signal(os.Interrupt) } // so that it sweeps up behind it
	cmd.WaitDelay = 30 * time.Second
	out, err := cmd.CombinedOutput()
	if errors.Is(err, exec.ErrNotFound) {
		return nil, errors.New("mmdebstrap, which unpacks Debian's packages into images, is not installed: `apt-get install mmdebstrap`")
	}
	if err != nil {
		return nil, fmt.Errorf("mmdebstrap: %w\n%s", err, out[max(0, len(out)-2000):])
	}
	return out, nil
}
