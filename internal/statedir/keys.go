package statedir

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/slipway/slipway/internal/base/format"
	"github.com/slipway/slipway/internal/migrate"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/pki"
)

// ErrEmpty is the error that [Dir.Load] wraps if no keys have been saved in the directory.
var ErrEmpty = errors.New("the state directory holds no cluster")

// markerFile is there as soon as a Set has been saved once. From then on the directory without
// its authorities is damaged, not empty.
const markerFile = "cluster.json"

// dirFormat is the version of the directory's files that this program writes. It also reads format 1, whose [State] has
// fewer fields, and the files from before the first number, whose marker has none.
const dirFormat = 2

type marker struct {
	Format  int       `json:"format"`
	ID      string    `json:"id"`
	CAHash  string    `json:"caHash"` // as pki.Set.CAHash; without it, ID is a hash of the CA certificate
	Created time.Time `json:"created"`
	Saves   int       `json:"saves"` // tells a reader that what it read was replaced meanwhile
}

// setDirs hold the Set's files.
func setDirs() []string { return []string{"pki", "nodes"} }

// Load reads the cluster's keys and certificates. The error wraps [ErrEmpty] if none were ever saved. Load omits a leaf
// certificate that does not match its key, so that it is issued again. A damaged CA is an error.
func (d *Dir) Load() (*pki.Set, error) {
	for range 10 {
		before, err := d.readMarker()
		if err != nil {
			return nil, err
		}
		files, err := d.setFiles()
		if err != nil {
			return nil, fmt.Errorf("read the state directory: %w", err)
		}
		after, err := d.readMarker()
		if err != nil {
			return nil, err
		}
		if before == after {
			return d.decode(before, files)
		}
	}
	return nil, fmt.Errorf("state directory %s keeps changing: wait for the run that writes it", d.path)
}

func (d *Dir) decode(m marker, files map[string][]byte) (*pki.Set, error) {
	if m.ID == "" {
		if len(files) > 0 {
			return nil, fmt.Errorf("%s holds keys, but no %s to say that Slipway put them there: remove or restore it",
				d.path, markerFile)
		}
		return nil, fmt.Errorf("%s: %w", d.path, ErrEmpty)
	}
	const remedy = "restore the directory from a copy, or move it away to have it rebuilt from a control-plane node"
	set, err := pki.FromFiles(files)
	if err != nil {
		return nil, fmt.Errorf("the state of cluster %s in %s is damaged: %w\n%s", m.ID, d.path, err, remedy)
	}
	isSame := m.CAHash == set.CAHash()
	if m.CAHash == "" {
		isSame = set.SetOrDeriveClusterID("") == nil && set.ClusterID() == m.ID
	}
	if !isSame {
		return nil, fmt.Errorf("%s is of cluster %s, but the authority in it is of another cluster: %s", d.path, m.ID, remedy)
	}
	if err := set.SetClusterID(m.ID); err != nil {
		return nil, fmt.Errorf("%s: %w: %s", d.at(markerFile), err, remedy)
	}
	return set, nil
}

// Save atomically stores the keys and certificates in set, and writes only the files that changed. It refuses the set
// of another cluster, unless one is a restored copy of the other. It does nothing if KeysInMemory is set.
func (d *Dir) Save(set *pki.Set) error {
	if err := d.writable(); err != nil || d.KeysInMemory {
		return err
	}
	c, files, err := d.difference(set)
	if err != nil || len(files) == 0 {
		return err
	}
	if err := d.stage(files, c); err != nil {
		return fmt.Errorf("save in %s: %w", d.path, err)
	}
	if err := d.recover(); err != nil {
		return fmt.Errorf("save in %s: %w", d.path, err)
	}
	return nil
}

// difference is what there is to do to save set, and the files to be written for it; none when it is saved already.
func (d *Dir) difference(set *pki.Set) (commit, map[string][]byte, error) {
	m, err := d.readMarker()
	if err != nil {
		return commit{}, nil, err
	}
	id := set.ClusterID()
	if m.ID != "" && node.OriginalID(m.ID) != node.OriginalID(id) {
		return commit{}, nil, fmt.Errorf("%s holds cluster %s: it cannot be replaced by cluster %s", d.path, m.ID, id)
	}
	old, err := d.setFiles()
	if err != nil {
		return commit{}, nil, fmt.Errorf("read the state directory: %w", err)
	}
	files := set.Files()
	var gone []string
	for _, name := range slices.Sorted(maps.Keys(old)) {
		if _, kept := files[name]; !kept && strings.HasPrefix(name, "nodes/") {
			gone = append(gone, name)
		}
	}
	maps.DeleteFunc(files, func(name string, content []byte) bool { return bytes.Equal(old[name], content) })
	if len(files) == 0 && len(gone) == 0 && m.ID == id && m.Format == dirFormat {
		return commit{}, nil, nil
	}
	if m.ID == "" {
		m = marker{Created: time.Now().UTC().Truncate(time.Second)}
	}
	m.Format, m.ID, m.CAHash = dirFormat, id, set.CAHash()
	m.Saves++
	if files[markerFile], err = json.Marshal(m); err != nil {
		return commit{}, nil, err
	}
	c := newCommit(m.Saves)
	c.Move, c.Remove = slices.Sorted(maps.Keys(files)), gone
	return c, files, nil
}

func (d *Dir) readMarker() (marker, error) {
	var m marker
	text, err := d.read(markerFile)
	if errors.Is(err, fs.ErrNotExist) {
		return m, nil
	}
	if err != nil {
		return m, err
	}
	if err := json.Unmarshal(text, &m); err != nil || m.ID == "" {
		return m, fmt.Errorf("%s does not name a cluster: restore it from a copy of the state directory", d.at(markerFile))
	}
	return m, nil
}

// checkFormat refuses a directory whose keys were saved in an unknown format. The other files may differ then, too.
func (d *Dir) checkFormat() error {
	text, err := os.ReadFile(d.at(markerFile))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("read the state directory: %w", err)
	}
	if migrate.HasNoFormat(text) || format.Check(text, "format", 1) == nil {
		return nil
	}
	if err := format.Check(text, "format", dirFormat); err != nil {
		return fmt.Errorf("%s %w: use the slipway that wrote it", d.at(markerFile), err)
	}
	return nil
}

// read returns one file, fs.ErrNotExist when it is not there. Like setFiles it sees the directory as it is
// once a committed save has been carried out.
func (d *Dir) read(name string) ([]byte, error) {
	c, err := d.readCommit()
	if err != nil {
		return nil, err
	}
	return d.resolve(c, name)
}

// setFiles returns the Set's files by relative, slash-separated path.
func (d *Dir) setFiles() (map[string][]byte, error) {
	c, err := d.readCommit()
	if err != nil {
		return nil, err
	}
	names := map[string]bool{}
	for _, dir := range setDirs() {
		if err := d.list(dir, names); err != nil {
			return nil, err
		}
	}
	for _, name := range c.Move {
		names[name] = true
	}
	for _, name := range append(c.Remove, markerFile) {
		delete(names, name)
	}
	files := map[string][]byte{}
	for name := range names {
		content, err := d.resolve(c, name)
		if errors.Is(err, fs.ErrNotExist) {
			continue // removed by a save that the marker gives away
		}
		if err != nil {
			return nil, err
		}
		files[name] = content
	}
	return files, nil
}

// resolve reads name from the journal of c, or from its place where it has been moved already or c leaves it alone.
func (d *Dir) resolve(c commit, name string) ([]byte, error) {
	if c.Journal != "" {
		content, err := os.ReadFile(d.journaled(c, name))
		if !errors.Is(err, fs.ErrNotExist) {
			return content, err
		}
	}
	return os.ReadFile(d.at(name))
}

// list adds the regular files below dir to names.
func (d *Dir) list(dir string, names map[string]bool) error {
	return filepath.WalkDir(d.at(dir), func(path string, e fs.DirEntry, err error) error {
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		if err != nil || e.IsDir() {
			return err
		}
		name, err := filepath.Rel(d.path, path)
		names[filepath.ToSlash(name)] = true
		return err
	})
}
