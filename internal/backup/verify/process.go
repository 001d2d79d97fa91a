package verify

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/safefile"
	"github.com/slipway/slipway/internal/base/sanitize"
	"github.com/slipway/slipway/internal/base/wait"
	"github.com/slipway/slipway/internal/bundle"
	"github.com/slipway/slipway/internal/client/etcd"
)

// extract writes a bundled executable to path. It verifies the checksum, and that no other user can replace the file.
func extract(b *bundle.Bundle, name, path string) error {
	binary, err := b.Program(name)
	if err != nil {
		return err
	}
	out, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o700)
	if err != nil {
		return err
	}
	if err := errors.Join(b.Extract(binary, out), out.Close()); err != nil {
		return err
	}
	if err := safefile.Check(path); err != nil {
		return fmt.Errorf("unpack programs, which are run then: name another folder in the variable TMPDIR: %w", err)
	}
	return nil
}

// program is a running etcd or API server. It is killed when its context ends or this process exits.
type program struct {
	name  string
	log   string // path of what it says
	cmd   *exec.Cmd
	ended chan struct{}
}

// command returns a command for an unpacked program. It inherits no environment variables, such as proxy settings.
func (r *run) command(ctx context.Context, file string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, r.dir.Path(file), args...)
	cmd.Dir = r.dir.Path("")
	cmd.Env = []string{"HOME=" + cmd.Dir, "TMPDIR=" + cmd.Dir}
	cmd.SysProcAttr = isolatedProcAttr()
	cmd.WaitDelay = time.Second
	return cmd
}

// keysPath is where a program finds the keys that it was started with.
const keysPath = "/proc/self/fd/3"

// start runs an unpacked program. It is the first that Linux kills if memory runs out. keys may be nil.
func (r *run) start(ctx context.Context, name, file string, keys []byte, args ...string) (*program, error) {
	p := &program{name: name, log: r.dir.Path(name + ".log"), ended: make(chan struct{})}
	log, err := os.OpenFile(p.log, os.O_CREATE|os.O_WRONLY|os.O_TRUNC|os.O_APPEND, 0o600)
	if err != nil {
		return nil, err
	}
	defer log.Close() // the program has its own
	p.cmd = r.command(ctx, file, args...)
	p.cmd.Stdout, p.cmd.Stderr = log, log
	if keys != nil {
		f, err := inMemory(keys)
		if err != nil {
			return nil, noPlace(err)
		}
		defer f.Close() // the program has its own
		p.cmd.ExtraFiles = []*os.File{f}
	}
	if err := p.cmd.Start(); err != nil {
		return nil, noPlace(fmt.Errorf("start %s: %w", name, err))
	}
	_ = os.WriteFile(fmt.Sprintf("/proc/%d/oom_score_adj", p.cmd.Process.Pid), []byte("1000"), 0) // it may have ended
	go func() {
		defer exit.OnPanic()
		defer close(p.ended)
		_ = p.cmd.Wait() // how it ended is told by its state
	}()
	return p, nil
}

// stop kills the program and waits for it to exit.
func (p *program) stop() {
	_ = p.cmd.Process.Kill() // it may have ended
	<-p.ended
}

// endedError means that a program has ended by itself.
type endedError struct{ program, how, said string }

func (e *endedError) Error() string {
	return fmt.Sprintf("%s has ended (%s): %s", e.program, e.how, e.said)
}

// alive returns nil while the program runs, and otherwise an error with the last line of its log.
func (p *program) alive() error {
	select {
	case <-p.ended:
		if state := p.cmd.ProcessState; !state.Exited() {
			return noPlace(fmt.Errorf("%s was killed (%s), perhaps for want of memory", p.name, state))
		}
		return &endedError{p.name, p.cmd.ProcessState.String(), p.lastLogLine()}
	default:
		return nil
	}
}

// reasons match why a program has ended: a panic, an error of Kubernetes' commands, or one of etcd's.
var reasons = []*regexp.Regexp{
	regexp.MustCompile(`(?m)^(panic: .*)`),
	regexp.MustCompile(`(?s)"command failed" err=(.*)`),
	regexp.MustCompile(`(?m)^((?:invalid (?:boolean )?value|flag provided but not defined).*)`),
	regexp.MustCompile(`"level":"(?:fatal|warn)".*"error":"((?:[^"\\]|\\.)*)".*\s*$`),
}

// lastLogLine returns the last line of the program's log.
func (p *program) lastLogLine() string {
	text, err := os.ReadFile(p.log)
	if err != nil {
		return err.Error()
	}
	return lastLine(text)
}

// lastLine returns the last line of a program's output, or the reason that it gives for its end.
func lastLine(text []byte) string {
	for _, reason := range reasons {
		if found := reason.FindSubmatch(text); found != nil {
			return sanitize.Line(strings.Join(strings.Fields(string(found[1])), " "))
		}
	}
	lines := bytes.Split(bytes.TrimSpace(text), []byte("\n"))
	return sanitize.Line(string(lines[len(lines)-1]))
}

// startTimeout limits how long a server may take to start. A large database on a busy machine needs minutes.
const startTimeout = 5 * time.Minute

// await waits until test passes. It fails early if the program exits.
func (r *run) await(ctx context.Context, p *program, what string, test func(context.Context) error) error {
	ctx, cancel := context.WithTimeoutCause(ctx, startTimeout,
		fmt.Errorf("%s did not serve within %s", p.name, startTimeout))
	defer cancel()
	go func() {
		defer exit.OnPanic()
		select {
		case <-p.ended:
			cancel()
		case <-ctx.Done():
		}
	}()
	err := wait.Wait(ctx, r.Sink, wait.Condition{Name: what, Test: test})
	if err == nil {
		return nil
	}
	if ended := p.alive(); ended != nil {
		return ended
	}
	return fmt.Errorf("%w; the last that %s said: %s", err, p.name, p.lastLogLine())
}

// The temporary etcd listens only on Unix sockets in its private directory. etcd requires a host and a port in each
// URL, and uses both as the socket's name.
const (
	clientSocket = "client:1"
	peerSocket   = "peer:1"
	clientURL    = "unix://" + clientSocket
	peerURL      = "unix://" + peerSocket
)

// serve restores the snapshot with etcdutl and reads it back through etcd and, with the keys or without, an API server.
func (r *run) serve(ctx context.Context) error {
	keys, err := r.encryptionFile()
	if err != nil {
		return err
	}
	if r.isNext() && UsesKMS(keys) {
		r.recordUnverified("that Kubernetes %s can read %s", r.version, NeedsKMS)
		return nil
	}
	if r.use == nil {
		if r.stored, err = takeCensus(r.dir.Path("snapshot.db")); err != nil {
			return fmt.Errorf("backup %s: its snapshot: %w", r.Path, err)
		}
		r.report.Keys = r.stored.keys
	}
	if err := r.etcdutl(ctx); err != nil {
		return err
	}
	began := time.Now()
	return r.withEtcd(ctx, "data", nil, func(client *etcd.Client) error {
		if err := r.compare(ctx, client, began); err != nil {
			return err
		}
		if err := client.HideSecrets(ctx); err != nil {
			return err
		}
		return r.readBack(ctx, keys)
	})
}

// withEtcd runs etcd on the folder data, with more flags, until use returns.
func (r *run) withEtcd(ctx context.Context, data string, flags []string, use func(*etcd.Client) error) (err error) {
	server, err := r.start(ctx, "etcd", "etcd", nil, overridden(flags,
		"--name=proof", "--data-dir="+r.dir.Path(data),
		"--listen-client-urls="+clientURL, "--advertise-client-urls="+clientURL,
		"--listen-peer-urls="+peerURL, "--initial-advertise-peer-urls="+peerURL, "--initial-cluster=proof="+peerURL,
		"--max-txn-ops="+strconv.Itoa(etcd.HidingKeys),
		"--unsafe-no-fsync", "--log-level=warn", "--quota-backend-bytes=-1", // none: whatever was restored must have room
	)...)
	if err != nil {
		return err
	}
	defer server.stop()
	client, err := etcd.ConnectSocket(r.dir.Path(clientSocket))
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, client.Close()) }()
	if err := r.await(ctx, server, "the copy's etcd answers", client.CheckHealthy); err != nil {
		return err
	}
	return use(client)
}

// etcdutl restores the snapshot with etcdutl, as an operator would.
func (r *run) etcdutl(ctx context.Context) error {
	const step = "restore the snapshot"
	began := time.Now()
	r.Sink.Emit(event.Event{Kind: event.Started, Subject: step}) // etcdutl does not tell how far it is
	said, err := r.command(ctx, "etcd", "etcdutl", "snapshot", "restore", r.dir.Path("snapshot.db"),
		"--name=proof", "--data-dir="+r.dir.Path("data"), "--initial-cluster=proof="+peerURL, "--initial-advertise-peer-urls="+peerURL,
	).CombinedOutput()
	if err != nil {
		return fmt.Errorf("backup %s: etcdutl snapshot restore: %w: %s", r.Path, err, lastLine(said))
	}
	if err := os.Remove(r.dir.Path("snapshot.db")); err != nil { // it takes as much room again
		return err
	}
	r.recordStep(step, "etcdutl snapshot restore", began)
	return nil
}

// compare checks that the restored data has the hash that the manifest records.
func (r *run) compare(ctx context.Context, client *etcd.Client, began time.Time) error {
	was := r.report.Manifest.Etcd
	own, err := client.HashKV(ctx, was.Revision)
	if err != nil {
		return err
	}
	if own.Sum != was.HashKV || own.Compacted != was.CompactRevision {
		return fmt.Errorf("backup %s: the restored data is not what %s held at revision %d: its hash is %d compacted at %d, expected %d compacted at %d",
			r.Path, r.report.Manifest.Node, was.Revision, own.Sum, own.Compacted, was.HashKV, was.CompactRevision)
	}
	status, err := client.Status(ctx)
	if err != nil {
		return err
	}
	r.recordStep("run etcd "+status.Version, fmt.Sprintf("at revision %d its data has the hash %d, as on %s", was.Revision, own.Sum, r.report.Manifest.Node), began)
	return nil
}
