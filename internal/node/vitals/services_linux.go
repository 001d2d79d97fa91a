package vitals

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/prometheus/procfs"
	"golang.org/x/sync/errgroup"

	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/base/sanitize"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/machine"
)

// services asks systemd about containerd and the kubelet, and then the programs themselves: one that hangs is still
// active.
func services(ctx context.Context, m machine.Machine) ([]node.ProgramStatus, error) {
	out := make([]node.ProgramStatus, 2)
	var both errgroup.Group
	both.Go(func() (err error) {
		defer exit.OnPanic()
		out[0], err = service(ctx, m, "containerd", func() error { _, err := latestContainers(ctx, m); return err })
		return err
	})
	both.Go(func() (err error) {
		defer exit.OnPanic()
		out[1], err = service(ctx, m, "kubelet",
			func() error { return askHealth(ctx, "http://"+layout.Loopback(layout.KubeletHealthPort)+"/healthz") })
		return err
	})
	failed := both.Wait()
	for i := range out {
		settings, err := unitSettings(ctx, m, out[i].Name)
		out[i].Settings, failed = settings, errors.Join(failed, err)
	}
	return out, failed
}

func service(ctx context.Context, m machine.Machine, name string, answers func() error) (node.ProgramStatus, error) {
	p := node.ProgramStatus{Name: name}
	said, err := machine.Output(ctx, nil, "systemctl", "show",
		"--property=LoadState,ActiveState,SubState,Result,ExecMainStatus,DropInPaths", name)
	if err != nil {
		return p, err
	}
	state := strings.Fields(said)
	p.Detail = strings.Join(slices.DeleteFunc(slices.Clone(state), func(s string) bool { return strings.HasSuffix(s, "=") }), " ")
	switch {
	case slices.Contains(state, "LoadState=not-found"):
		p.Trouble = node.NotInstalled
		return p, nil
	case slices.Contains(state, "LoadState=masked") && !slices.Contains(state, "ActiveState=active"):
		p.Trouble = "is masked"
		return p, nil
	case slices.Contains(state, "ActiveState=inactive"):
		p.Trouble = "is stopped"
		return p, nil
	case !slices.Contains(state, "ActiveState=active"):
		p.Trouble = "fails to start"
	default:
		if err := answers(); err != nil {
			p.Trouble, p.Detail = "runs, but does not answer", err.Error()
			pid, err := machine.Output(ctx, nil, "systemctl", "show", "--property=MainPID", "--value", name)
			if err == nil {
				p.PID, err = strconv.Atoi(strings.TrimSpace(pid))
			}
			if err != nil {
				return p, err
			}
			p.Stall = findStall(m, p.PID)
		}
	}
	said, err = machine.Output(ctx, nil, "journalctl", "--quiet", "--output=cat", "--lines=30",
		"_SYSTEMD_UNIT="+name+".service")
	p.LastError = sanitize.LastError(said)
	return p, err
}

// askHealth does what the kubelet does for an HTTP probe. It sends no credentials, and so need not know the server.
func askHealth(ctx context.Context, address string) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, address, nil)
	if err != nil {
		return err
	}
	answer, err := (&http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}, DisableKeepAlives: true}).RoundTrip(request)
	if err != nil {
		return fmt.Errorf("%s: %w", address, err)
	}
	defer answer.Body.Close()
	if answer.StatusCode < http.StatusBadRequest {
		return nil
	}
	text, err := io.ReadAll(io.LimitReader(answer.Body, 16<<10))
	failing := slices.DeleteFunc(strings.Split(string(text), "\n"),
		func(line string) bool { return strings.HasPrefix(line, "[+]") })
	return errors.Join(fmt.Errorf("%s: %s: %s", address, answer.Status, strings.Join(failing, " ")), err)
}

// alarming leaves out "Memory cgroup out of memory": that is one container at its own limit.
var alarming = regexp.MustCompile(`Out of memory: Kill|I/O error, dev (sd|vd|xvd|nvme|mmc|dm|md)|EXT4-fs error|XFS .*[Cc]orrupt|BTRFS error|table full, dropping|table overflow|blocked for more than|Hardware Error`)

func kernelMessages(ctx context.Context, _ machine.Machine) ([]string, error) {
	said, err := machine.Output(ctx, nil, "journalctl", "--quiet", "--dmesg", "--since=-1h", "--priority=info")
	lines := slices.DeleteFunc(strings.Split(said, "\n"), func(line string) bool { return !alarming.MatchString(line) })
	return lines[max(0, len(lines)-3):], err
}

// findStall watches the threads of a process for a second, and returns what has kept it from working for most of that
// time. It returns "" if the process was idle or busy, or cannot be read.
func findStall(m machine.Machine, pid int) node.Stall {
	const samples, most = 20, 16
	proc, err := procfs.NewFS(m.Path("/proc"))
	if err != nil {
		return ""
	}
	start, seen := time.Now(), map[string]int{}
	var used []float64
	for range samples {
		states, seconds := readThreads(proc, pid)
		for state := range states {
			seen[state]++
		}
		used = append(used, seconds)
		time.Sleep(time.Second / samples)
	}
	switch share := (used[samples-1] - used[0]) / time.Since(start).Seconds(); {
	case seen["T"] >= most:
		return node.Suspended
	case seen["D"] >= most:
		return node.WaitsForDisk
	case seen["R"] >= most && share < 0.1:
		return node.WaitsForCPU
	}
	return ""
}

// readThreads returns the states of a process's threads as in proc_pid_stat(5), and the seconds of processor time that
// they have used. It leaves out threads that have ended.
func readThreads(proc procfs.FS, pid int) (states map[string]bool, seconds float64) {
	threads, err := proc.AllThreads(pid)
	if err != nil {
		return nil, 0
	}
	states = map[string]bool{}
	for _, thread := range threads {
		if stat, err := thread.Stat(); err == nil {
			states[stat.State], seconds = true, seconds+stat.CPUTime()
		}
	}
	return states, seconds
}
