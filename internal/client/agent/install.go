package agent

import (
	"context"
	"fmt"
	"io"
	"net/netip"
	"strings"

	"github.com/slipway/slipway/internal/base/arch"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/base/sanitize"
	"github.com/slipway/slipway/internal/client/host"
	"github.com/slipway/slipway/internal/node/call"
	"github.com/slipway/slipway/internal/node/relay"
)

// chooseBinary sets a.binary for the machine's architecture. It returns the binary's path there, and whether it is
// installed. It asks for the architecture only if the machine lacks the most likely binary.
func (a *Agent) chooseBinary(ctx context.Context) (path string, installed bool, err error) {
	if a.binary, err = a.binaries.likely(); err != nil {
		return "", false, err
	}
	if path, installed, err = a.findInstalled(ctx); installed || err != nil {
		return path, installed, err
	}
	architecture, err := a.askArchitecture(ctx)
	if err != nil {
		return "", false, err
	}
	if a.binary, err = a.binaries.For(architecture); err != nil {
		return "", false, err
	}
	if chosen, err := a.binary.InstallPath(); chosen == path || err != nil {
		return path, false, err
	}
	return a.findInstalled(ctx)
}

// findInstalled returns the path of a.binary on the machine, and whether the file is there.
func (a *Agent) findInstalled(ctx context.Context) (path string, installed bool, err error) {
	if path, err = a.binary.InstallPath(); err != nil {
		return "", false, err
	}
	// A shell runs an empty file as a script that succeeds.
	err = a.run(ctx, host.Command{Args: []string{"test", "-x", path, "-a", "-s", path}, Root: true})
	if _, missing := asRunError(err); missing {
		return path, false, nil
	}
	return path, err == nil, err
}

// replaceIfDamaged installs the binary at path again if failure is a crash, and the file does not have its digest. It
// reports whether it has. To read the whole file before each command would take too long.
func (a *Agent) replaceIfDamaged(ctx context.Context, path string, failure error) (replaced bool, err error) {
	const goCrash, cannotExecute = 2, 126 // from the latter on, statuses are the shell's
	if run, ok := asRunError(failure); !ok || run.Status >= 0 && run.Status != goCrash && run.Status < cannotExecute {
		return false, nil
	}
	a.installMu.Lock()
	defer a.installMu.Unlock()
	if a.binary.open == nil { // path is only the guess of Observe, which asks again
		return false, nil
	}
	digest, err := a.binary.SHA256()
	if err != nil {
		return false, err
	}
	out := host.LimitedBuffer{Limit: 1 << 10}
	err = a.run(ctx, host.Command{Args: []string{"sha256sum", path}, Stdout: &out, Root: true})
	if _, unreadable := asRunError(err); !unreadable && (err != nil || strings.HasPrefix(string(out.Bytes()), digest)) {
		return false, err
	}
	err = a.uploadProgram(ctx, path)
	return err == nil, err
}

// explainLibc adds the cause and a remedy to failure, if the machine's loader has refused a binary that is not static.
func (a *Agent) explainLibc(failure error) error {
	const notFound = 127 // the shell's status if the loader or a library is missing
	run, ok := asRunError(failure)
	if !ok || (run.Status != notFound && !strings.Contains(run.Stderr, "GLIBC_")) {
		return failure
	}
	a.installMu.Lock()
	defer a.installMu.Unlock()
	if a.binary.libcRemedy == "" {
		return failure
	}
	return exit.Errorf(exit.Machine, "the machine needs a static program, and this slipway needs the C library of your computer: %w", failure).
		WithRemedy(a.binary.libcRemedy)
}

// askArchitecture returns the architecture of the machine's kernel. It refuses one that is not supported.
func (a *Agent) askArchitecture(ctx context.Context) (string, error) {
	out := host.LimitedBuffer{Limit: 1 << 20}
	if err := a.run(ctx, host.Command{Args: []string{"uname", "-m"}, Stdout: &out}); err != nil {
		return "", err
	}
	machine := sanitize.Line(string(out.Bytes()))
	if architecture := arch.FromUname(machine); architecture != "" {
		return architecture, nil
	}
	return "", exit.Errorf(exit.Machine, "%s: architecture is %s, says uname -m", a.Host, machine).
		WithRemedy("use an amd64 or arm64 machine with a 64-bit system")
}

// chooseDirectory is the start of the installation script. It sets $dir to the directory of $2 if programs can run
// there, and otherwise to the first of the further arguments in which they can, and that only root can change. $t is a
// new file in $dir.
const chooseDirectory = `set -e; umask 077; digest=$1 to=$2; shift 2; home=${to%/*} t=; trap 'rm -f "$t"' EXIT
executes() {
	t=$(mktemp "$dir/.push.XXXXXX") && echo '#!/bin/sh' >"$t" && chmod 0700 "$t" || return 2
	"$t" 2>/dev/null || return 1
}
protected() (
	cd -P "$1" || exit
	while case $(stat -c %u%A .) in 0d????-??-?) ;; *) exit 1 ;; esac; [ "$PWD" != / ]; do cd -P ..; done
)
dir=$home; mkdir -p "$dir"
executes || {
	[ $? = 1 ] || exit 1
	rm -f "$t"; found=
	for dir; do
		if protected "${dir%/*}" && mkdir -p "$dir" && protected "$dir" && executes; then found=1; break; fi
		rm -f "$t"; rmdir "$dir" || :
	done 2>/dev/null
	[ "$found" ] || exit 78
}
`

// statusNoDirectory is the exit status of [chooseDirectory] if no directory will do.
const statusNoDirectory = 78

// storeBinary is the end of the installation script. It gives $t its name if the digest is right. It prefers openssl,
// which is five times as fast as sha256sum. The link is relative, so it also works in a pod that mounts the machine.
const storeBinary = `
sum=$(openssl dgst -sha256 -r <"$t" 2>/dev/null) || sum=$(sha256sum <"$t")
[ "${sum%% *}" = "$digest" ] || { echo "the binary arrived damaged" >&2; exit 1; }
chmod 0755 "$t"; sync "$t"; mv -f "$t" "$dir/${to##*/}"
if [ "$dir" != "$home" ]; then sync "$dir" "${dir%/*}"; rm -f "$to"; ln -sfr "$dir/${to##*/}" "$to"; fi
sync "$home" "${home%/*}" "${home%/*/*}"`

// install writes the output of the shell command source to the file to, if it has the binary's digest. If that file
// could not be executed, the binary goes to one of [layout.AgentFallbacks], and to becomes a link.
// noexec applies to the mount of a link's target, so timers, pods and requests can keep one path.
func (a *Agent) install(ctx context.Context, to, shell, source string, stdin io.Reader) error {
	digest, err := a.binary.SHA256()
	if err != nil {
		return err
	}
	script := chooseDirectory + "{ " + source + `; } >"$t"` + storeBinary
	args := append([]string{shell, "-c", script, "slipway-push", digest, to}, layout.AgentFallbacks()...)
	err = a.run(ctx, host.Command{Args: args, Stdin: stdin, Root: true})
	if run, ok := asRunError(err); ok && run.Status == statusNoDirectory {
		return exit.Errorf(exit.Machine, "%s: programs cannot run in %s, as if it were mounted noexec. Each of %s is "+
			"noexec too, or read-only, or below a directory that others than root can change",
			a.Host, layout.Agents, strings.Join(layout.AgentFallbacks(), ", ")).
			WithRemedy(fmt.Sprintf("on the machine, run: `sudo mount -o remount,exec \"$(sudo findmnt -no TARGET -T %s)\"`, "+
				"and remove noexec from that line of /etc/fstab", layout.Agents))
	} else if err != nil {
		return fmt.Errorf("send the slipway binary: %w", err)
	}
	return nil
}

// TunnelCommand installs the binary if it is missing, and returns the command that serves tunnels on the machine. See
// [host.Options.TunnelCommand].
func (a *Agent) TunnelCommand(ctx context.Context) ([]string, error) {
	program, err := a.ensureBinary(ctx)
	return []string{program, "node", call.TunnelCommand}, err
}

// LookForBinary saves the first request a round trip if the machine has the binary already. It changes nothing, and
// leaves all errors to that request.
func (a *Agent) LookForBinary(ctx context.Context) {
	a.installMu.Lock()
	defer a.installMu.Unlock()
	if a.installedPath != "" {
		return
	}
	var err error
	if a.binary, err = a.binaries.likely(); err != nil {
		return
	}
	if path, installed, _ := a.findInstalled(ctx); installed {
		a.installedPath = path
	}
}

// ensureBinary installs the binary unless the machine has it, and returns its path. After one success it does nothing
// more. It trusts an existing file, because a file gets its name only after its digest was checked.
func (a *Agent) ensureBinary(ctx context.Context) (string, error) {
	a.installMu.Lock()
	defer a.installMu.Unlock()
	if a.installedPath != "" {
		return a.installedPath, nil
	}
	var path string
	err := a.share(ctx, true, relay.Member{
		// The path has the binary's digest, so only a machine of the same architecture can pass it on.
		Missing: func() (missing []string, err error) {
			var installed bool
			if path, installed, err = a.chooseBinary(ctx); installed || err != nil {
				return nil, err
			}
			return []string{path}, nil
		},
		Upload: func([]string) error { return a.uploadProgram(ctx, path) },
	}, func(keys relay.Keys, from netip.AddrPort, _ []string) error {
		is, err := a.binary.identity()
		if err != nil {
			return err
		}
		return a.install(ctx, path, "bash", relay.FetchBinaryScript(from, is.size), strings.NewReader(keys.Token))
	})
	if err == nil {
		a.installedPath = path
	}
	return path, err
}

func (a *Agent) uploadProgram(ctx context.Context, path string) error {
	open, unpack := a.binary.OpenGzip, "gzip -dc"
	if a.IsLocal {
		open, unpack = a.binary.Open, "cat"
	}
	program, err := open()
	if err != nil {
		return err
	}
	defer program.Close()
	return a.install(ctx, path, "sh", unpack, program)
}
