package takeover

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"path"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/internal/client/host"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/kubeadm"
	"github.com/slipway/slipway/internal/kubeadm/effective"
)

// maxFileSize limits each file that is read from a machine, in bytes.
const maxFileSize = 1 << 20

// hostSource is an [effective.Source] that needs only a shell on the machine.
type hostSource struct{ host host.Host }

// Glob implements [effective.Source].
func (s hostSource) Glob(ctx context.Context, patterns ...string) (map[string][]byte, error) {
	patterns = slices.DeleteFunc(slices.Clone(patterns), func(p string) bool { return !path.IsAbs(p) })
	if len(patterns) == 0 {
		return nil, nil
	}
	// With an empty IFS, the shell expands the wildcards in $p, and does nothing else with it.
	const script = `IFS=; most=$1; shift; for p; do for f in $p; do test ! -f "$f" || { test -r "$f" &&
printf %s "$f" | base64 -w0 && printf ' ' && head -c "$most" -- "$f" | base64 -w0 && echo; } || exit; done; done`
	out, err := s.run(ctx, append([]string{"sh", "-c", script, "slipway-read", strconv.Itoa(maxFileSize + 1)}, patterns...))
	if err != nil {
		return nil, err
	}
	files := map[string][]byte{}
	for line := range strings.Lines(string(out)) {
		first, second, _ := strings.Cut(strings.TrimSuffix(line, "\n"), " ")
		name, nameErr := base64.StdEncoding.DecodeString(first)
		content, err := base64.StdEncoding.DecodeString(second)
		if err := errors.Join(nameErr, err); err != nil {
			return nil, fmt.Errorf("read files: %w", err)
		}
		if len(content) > maxFileSize {
			return nil, fmt.Errorf("%.200q is larger than %d MiB", name, maxFileSize>>20)
		}
		files[string(name)] = content
	}
	return files, nil
}

// ContainerdDefaults implements [effective.Source].
func (s hostSource) ContainerdDefaults(ctx context.Context, program string) ([]byte, error) {
	return s.run(ctx, []string{program, "config", "default"})
}

func (s hostSource) run(ctx context.Context, args []string) ([]byte, error) {
	out := host.LimitedBuffer{Limit: 8 * maxFileSize}
	err := s.host.Run(ctx, host.Command{Args: args, Stdout: &out, Root: true})
	return out.Bytes(), err
}

// readMachines reads the settings of the machines in parallel, into found. It connects to those that have no connection.
// It returns the errors by node name.
func readMachines(ctx context.Context, f *fleet.Fleet, machines []*fleet.Machine, found *kubeadm.Observed) map[string]error {
	var mu sync.Mutex
	failed := map[string]error{}
	found.Machines = map[string]*effective.Machine{}
	_ = fleet.ForEach(machines, func(m *fleet.Machine) error { // the errors are in failed
		settings, err := readMachine(ctx, f, m)
		mu.Lock()
		defer mu.Unlock()
		if err != nil {
			failed[m.Node.Name] = err
		} else {
			found.Machines[m.Node.Name] = settings
		}
		return nil
	})
	return failed
}

func readMachine(ctx context.Context, f *fleet.Fleet, m *fleet.Machine) (_ *effective.Machine, err error) {
	ctx, cancel := f.WithTimeout(ctx)
	defer cancel()
	h := m.Host
	if h == nil {
		if h, err = f.Dial(ctx, m.Node); err != nil {
			return nil, err
		}
		defer h.Close()
	}
	return effective.Read(ctx, hostSource{h}, m.Node.Role == config.ControlPlane)
}
