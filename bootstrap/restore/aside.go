package restore

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/slipway/slipway/bootstrap/reach"
	"github.com/slipway/slipway/internal/backup/archive"
	"github.com/slipway/slipway/internal/backup/schedule"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/base/pipe"
	"github.com/slipway/slipway/internal/base/sanitize"
	"github.com/slipway/slipway/internal/base/scratch"
	"github.com/slipway/slipway/internal/client/agent"
	"github.com/slipway/slipway/internal/client/etcd"
	"github.com/slipway/slipway/internal/client/host"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/node/call"
	"github.com/slipway/slipway/internal/statedir"
	"github.com/slipway/slipway/pki"
)

// open opens what [Options.Path] names: an archive, a snapshot, or the data of a member, here or on a machine.
func (r *Restore) open(ctx context.Context) (*source, error) {
	largest := maxSnapshotSize(r.via)
	place := r.options.Path
	name, path, onMachine := cutMachine(place)
	if !onMachine {
		return openLocal(ctx, place, r.options.Identities, largest)
	}
	read := func(to io.Writer) error { return r.readOn(ctx, name, path, to) }
	if !strings.HasSuffix(path, schedule.Extension) {
		return openData(place, largest, read)
	}
	return openCopy(place, largest, read, func(f *os.File) (*source, error) {
		if err := f.Close(); err != nil {
			return nil, err
		}
		s, err := openArchive(f.Name(), r.options.Identities, largest)
		if err != nil { // it names only the temporary file
			return nil, fmt.Errorf("the copy of %s: %w", place, err)
		}
		return s, nil
	})
}

// openLocal is like [openSource], but also opens the data of a member.
func openLocal(ctx context.Context, path string, identities []string, largest int64) (*source, error) {
	path, err := filepath.Abs(path)
	if err != nil {
		return nil, err
	}
	if isMemberData(path) {
		return openData(path, largest, func(to io.Writer) error { return salvageHere(ctx, path, to) })
	}
	return openSource(path, identities, largest)
}

// cutMachine splits NODE:/PATH. As for scp, a slash before the colon makes it the path of a local file.
func cutMachine(place string) (name, path string, ok bool) {
	name, path, ok = strings.Cut(place, ":/")
	return name, "/" + path, ok && !strings.Contains(name, "/")
}

// isMemberData reports whether path is a directory, or a database without the checksum that makes it a snapshot.
func isMemberData(path string) bool {
	f, err := os.Open(path)
	if err != nil {
		return false
	}
	defer f.Close()
	info, err := f.Stat()
	return err == nil && (info.IsDir() || archive.IsDatabase(f) && info.Size()%etcd.BlockSize == 0)
}

func salvageHere(ctx context.Context, path string, to io.Writer) error {
	if err := etcd.Salvage(ctx, path, os.TempDir(), to); err != nil {
		return unusableError(err)
	}
	return nil
}

func unusableError(err error) error {
	return exit.New(exit.Input, err.Error(), "restore a backup, or the data of another member")
}

// readOn writes the archive at path on the named machine, or a snapshot of the member's data there. The cluster's ID is
// not known yet, so the machine is recognised by its names, and the data later by its authority.
func (r *Restore) readOn(ctx context.Context, name, path string, to io.Writer) error {
	nodes := r.via.Cluster.Nodes
	i := slices.IndexFunc(nodes, func(n config.Node) bool { return n.Name == name })
	if i < 0 {
		return exit.New(exit.Input, fmt.Sprintf("the cluster has no node %q", name),
			"copy "+path+" from that machine to this one, and restore the copy")
	}
	m := r.via.NewMachine(nodes[i])
	err := m.ReachAnyOwner(ctx)
	if err == nil {
		err = m.CheckOwner()
	}
	switch {
	case err != nil:
	case strings.HasSuffix(path, schedule.Extension):
		err = m.Host.Run(ctx, host.Command{Args: []string{"cat", "--", path}, Stdout: to, Root: true})
		if errors.As(err, new(*host.RunError)) {
			return exit.New(exit.Input, err.Error(), "`slipway backup list` shows the backups, and where they are")
		}
	default:
		err = pipe.Unpack(to, func(packed io.Writer) error { return agent.Download(ctx, m.Agent, call.SalvageEtcd, path, packed) })
	}
	if errors.As(err, new(*host.RunError)) {
		return unusableError(err)
	}
	return exit.OnNode(name, err)
}

// openData opens the snapshot that salvage makes of a member's data. name is what messages call it.
func openData(name string, largest int64, salvage func(io.Writer) error) (*source, error) {
	s, err := openCopy(name, largest, salvage, func(f *os.File) (*source, error) { return openSnapshot(f, name, largest) })
	if err != nil {
		return nil, err
	}
	s.isOfMember = true
	return s, nil
}

// openCopy saves what read writes in a temporary file, and passes that to open, which must see to closing it. Closing the
// source deletes the file.
func openCopy(name string, largest int64, read func(io.Writer) error, open func(*os.File) (*source, error)) (_ *source, err error) {
	dir, err := scratch.New(os.TempDir(), "slipway-restore-")
	if err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, dir.Remove())
		}
	}()
	f, err := os.Create(dir.Path("copy"))
	if err != nil {
		return nil, err
	}
	to := &boundedWriter{to: f, left: largest}
	if err = read(to); to.left < 0 {
		err = tooLargeError(name, largest-to.left, largest)
	}
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	s, err := open(f)
	if err != nil {
		return nil, err
	}
	closeFile := s.close
	s.path, s.close = name, func() error { return errors.Join(closeFile(), dir.Remove()) }
	return s, nil
}

// boundedWriter fails once it has got more than left bytes, because a machine can send any amount.
type boundedWriter struct {
	to   io.Writer
	left int64
}

func (w *boundedWriter) Write(p []byte) (int, error) {
	if w.left -= int64(len(p)); w.left < 0 {
		return 0, io.ErrShortWrite
	}
	return w.to.Write(p)
}

// findKeptState returns the newest state directory that destroy or reset has moved aside, and whose keys have the
// authority with the hash ca. stateDir is the place of the cluster's own. It returns nil if there is none.
func findKeptState(local reach.Local, stateDir, ca string) (path string, keys *pki.Set, err error) {
	kept, err := local.KeptStates(stateDir)
	for _, k := range kept {
		if k.Keys.CAStatuses()[ca] != pki.CAUnknown {
			return k.Path, k.Keys, nil
		}
	}
	return "", nil, err
}

// copyKeptCommand returns the command that copies the keys which reset has kept on a machine at the time when. The
// copy lies beside stateDir, where [findKeptState] looks.
func copyKeptCommand(stateDir, when string) string {
	return fmt.Sprintf("`install -d -m 700 %[1]s && ssh USER@MACHINE sudo tar -C %[2]s -cf - . | tar -C %[1]s -xf -`",
		sanitize.ShellWord(stateDir+statedir.DestroyedSuffix+when), sanitize.ShellWord(layout.Removed+"/"+when+"/state"))
}

// keptKeysRemedy returns a sentence to append to a remedy for lost keys. It is "" for a restore on the machine itself,
// which has looked there.
func (r *Restore) keptKeysRemedy() string {
	stateDir := r.via.Dir.Path()
	if stateDir == r.via.Local.Path(layout.LocalState) {
		return ""
	}
	return ". If `slipway reset` has kept the keys on the last control plane, in " + layout.Removed + "/TIME/state, " +
		"copy them to this computer, and restore again: " + copyKeptCommand(stateDir, "TIME")
}
