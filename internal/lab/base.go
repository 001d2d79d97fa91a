//go:build linux

package lab

import (
	"cmp"
	"context"
	"crypto/sha256"
	"embed"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/gofrs/flock"
	"golang.org/x/sync/errgroup"
	"golang.org/x/sys/unix"

	"github.com/slipway/slipway/internal/base/durable"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/exit"
)

// recipe holds the files that the kinds are built from.
//
//go:embed base
var recipe embed.FS

// recipeHash identifies the kind's base system, apart from Debian's own updates.
func (k kind) recipeHash() string {
	sum := sha256.New()
	fmt.Fprintln(sum, k.suite, runtime.GOARCH, k.packageList())
	for _, name := range append(k.scripts(), "prepare.sh", "lab-prepare.service") {
		raw, _ := recipe.ReadFile("base/" + name) // buildBase reports a missing file
		fmt.Fprintln(sum, name, len(raw))
		sum.Write(raw)
	}
	return hex.EncodeToString(sum.Sum(nil))[:12]
}

// scripts returns the files in base/ that set the kind up, in the order in which they run.
func (k kind) scripts() []string {
	if k.setup == "" {
		return []string{"setup.sh"}
	}
	return []string{"setup.sh", k.setup}
}

// ensureBases returns the root of the base system of each kind that c uses, by the kind's name. It builds those that
// c.Cache lacks, all at once.
func ensureBases(ctx context.Context, c Config, sink event.Sink) (map[string]string, error) {
	roots := map[string]string{}
	var builds errgroup.Group
	for _, m := range c.Nodes {
		k := m.kind()
		if roots[k.name] != "" {
			continue
		}
		cache := filepath.Join(c.Cache, "lab-"+k.name+"-"+k.recipeHash())
		roots[k.name] = filepath.Join(cache, "root")
		builds.Go(func() error {
			defer exit.OnPanic()
			return ensureBase(ctx, k, cache, c.Mirror, sink)
		})
	}
	return roots, builds.Wait()
}

// ensureBase builds the base system in cache/root, unless it is there. A build that is interrupted leaves nothing that
// a later one would take for whole.
func ensureBase(ctx context.Context, k kind, cache, mirror string, sink event.Sink) error {
	root := filepath.Join(cache, "root")
	if err := makeFolder(cache, 0o755); err != nil {
		return err
	}
	lock := flock.New(filepath.Join(cache, "lock"))
	if err := lock.Lock(); err != nil {
		return fmt.Errorf("lock %s: %w", cache, err)
	}
	defer lock.Close()
	if _, err := os.Stat(root); err == nil {
		return nil
	}
	if err := requireTools(toolMmdebstrap, toolUnshare); err != nil {
		return err
	}
	sink.Emit(event.Event{Kind: event.Started, Subject: "base system", Message: "building " + k.name + ", once; takes about a minute"})
	building := filepath.Join(cache, "building")
	if err := removeTree(building); err != nil {
		return err
	}
	if err := buildBase(ctx, k, building, mirror); err != nil {
		return fmt.Errorf("build base system in %s: %w", cache, errors.Join(err, removeTree(building)))
	}
	if err := durable.SyncFS(building); err != nil {
		return err
	}
	if err := durable.Rename(building, root); err != nil {
		return err
	}
	sink.Emit(event.Event{Kind: event.Done, Subject: "base system", Message: root})
	return nil
}

func buildBase(ctx context.Context, k kind, root, mirror string) error {
	args := []string{
		"--quiet", "--mode=root", "--variant=apt",
		"--include=" + k.packageList(), k.suite, root,
	}
	if mirror != "" {
		args = append(args, mirror)
	}
	if err := run(ctx, "", "mmdebstrap", args...); err != nil {
		return err
	}
	for name, at := range map[string]struct {
		path string
		mode fs.FileMode
	}{
		"base/prepare.sh":          {"usr/lib/lab/prepare", 0o755},
		"base/timers.conf":         {"etc/systemd/system.conf.d/timers.conf", 0o644},
		"base/lab-prepare.service": {"etc/systemd/system/lab-prepare.service", 0o644},
	} {
		raw, err := recipe.ReadFile(name)
		if err != nil {
			return err
		}
		if err := writeFile(filepath.Join(root, at.path), raw, at.mode); err != nil {
			return err
		}
	}
	for _, name := range k.scripts() {
		script, err := recipe.ReadFile("base/" + name)
		if err != nil {
			return err
		}
		// The namespaces keep a script away from the host's firewall, and take /proc away again.
		err = run(ctx, "", "unshare", "--net", "--mount-proc="+filepath.Join(root, "proc"),
			"chroot", root, "/bin/sh", "-c", string(script))
		if err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
	}
	return nil
}

// run runs a tool of the host to its end; its output shows in the error only.
func run(ctx context.Context, stdin, name string, args ...string) error {
	argv := append(append(withUsualUmask(), name), args...)
	cmd := exec.CommandContext(ctx, argv[0], argv[1:]...)
	cmd.Stdin = strings.NewReader(stdin)
	cmd.Env = []string{"PATH=" + searchPath, "LC_ALL=C.UTF-8"}
	for _, proxy := range []string{"http_proxy", "https_proxy", "no_proxy"} { // for mmdebstrap's apt
		if value, set := os.LookupEnv(proxy); set {
			cmd.Env = append(cmd.Env, proxy+"="+value)
		}
	}
	cmd.Cancel = func() error { return cmd.Process.Signal(unix.SIGTERM) } // mmdebstrap unmounts what it mounted
	cmd.WaitDelay = 20 * time.Second
	out, err := cmd.CombinedOutput()
	if err == nil {
		return nil
	}
	if ctx.Err() != nil {
		err = ctx.Err()
	}
	return fmt.Errorf("%s: %w: %s", name, err, tail(out, 2048))
}

func tail(out []byte, limit int) string {
	if len(out) > limit {
		out = out[len(out)-limit:]
	}
	return strings.TrimSpace(string(out))
}

// DefaultKind is the kind of a machine that names none.
const DefaultKind = "debian12"

// kind is a recipe for a base system. All kinds are built from Debian's packages.
type kind struct {
	name     string
	suite    string
	packages string // separated by white space
	setup    string // a script in base/ that runs after base/setup.sh, or ""
	xfs      bool   // the machine has a loop disk with XFS, and /var is a mount of its own
}

const (
	minimalPackages = "systemd systemd-sysv openssh-server"
	serverPackages  = minimalPackages + " udev dbus iproute2 iptables nftables conntrack kmod procps ca-certificates" +
		" ethtool socat ipset curl sudo"
)

func kinds() []kind {
	return []kind{
		{name: DefaultKind, suite: "bookworm", packages: serverPackages},
		{name: "debian13", suite: "trixie", packages: serverPackages},
		{
			name: "like-ubuntu", suite: "trixie", setup: "like-ubuntu.sh",
			packages: serverPackages + " ufw systemd-resolved netplan.io cloud-init sudo-rs",
		},
		{name: "like-rocky", suite: "trixie", setup: "like-rocky.sh", packages: serverPackages + " firewalld", xfs: true},
		{name: "minimal", suite: "trixie", setup: "minimal.sh", packages: minimalPackages + " kmod"},
	}
}

// KindNames returns the values that [Machine.Kind] may have.
func KindNames() []string {
	var names []string
	for _, k := range kinds() {
		names = append(names, k.name)
	}
	return names
}

// kind returns the machine's kind, or the zero kind if its name is unknown.
func (m Machine) kind() kind {
	all := kinds()
	if i := slices.IndexFunc(all, func(k kind) bool { return k.name == cmp.Or(m.Kind, DefaultKind) }); i >= 0 {
		return all[i]
	}
	return kind{}
}

func (m Machine) hasLoopDisk() bool { return m.LoopDisk || m.kind().xfs }

// packageList returns the packages as mmdebstrap's --include takes them.
func (k kind) packageList() string { return strings.Join(strings.Fields(k.packages), ",") }
