package resource

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/files"
	"github.com/slipway/slipway/internal/node/inventory"
	"github.com/slipway/slipway/internal/node/machine"
)

// fstabMark comments out a swap line, so that it can be told from the owner's own comments.
const fstabMark = "#slipway# "

// Swaps lists the active swap devices and files.
func Swaps(m machine.Machine) ([]string, error) {
	b, err := os.ReadFile(m.Path("/proc/swaps"))
	if err != nil {
		return nil, machine.Ignore(fs.ErrNotExist, err) // a kernel without swap
	}
	var out []string
	for i, line := range strings.Split(string(b), "\n") {
		if fields := strings.Fields(line); i > 0 && len(fields) > 0 {
			out = append(out, fields[0])
		}
	}
	return out, nil
}

type swap struct{ *node.Swap }

func (s swap) diff(_ context.Context, p *Pass) (*node.Change, error) {
	on, err := Swaps(p.Machine)
	if err != nil {
		return nil, err
	}
	listed := false
	if err := p.eachFstab(func(line string) string {
		listed = listed || isSwap(line)
		return line
	}, nil); err != nil {
		return nil, err
	}
	switch {
	case len(on) > 0:
		return &node.Change{Action: node.Update, Before: "on: " + strings.Join(on, ", "), After: "off"}, nil
	case listed:
		return &node.Change{
			Action: node.Update, Before: "off", After: "off", Reason: "/etc/fstab turns it on again on boot",
		}, nil
	}
	return nil, nil
}

func (s swap) claim(_ context.Context, p *Pass, e *inventory.Entry) error {
	on, err := Swaps(p.Machine)
	e.Before = strings.Join(on, " ")
	return err
}

func (s swap) apply(ctx context.Context, p *Pass) error {
	on, err := Swaps(p.Machine)
	if err != nil {
		return err
	}
	for _, device := range on {
		if _, err := machine.Output(ctx, nil, "swapoff", "--", device); err != nil {
			return err
		}
	}
	return p.editFstab(func(line string) string {
		if isSwap(line) {
			return fstabMark + line
		}
		return line
	})
}

// releaseSwap turns on again what was on, unless its file or device has been removed since.
func (p *Pass) releaseSwap(e *inventory.Entry) error {
	err := p.editFstab(func(line string) string { return strings.TrimPrefix(line, fstabMark) })
	if err != nil {
		return err
	}
	on, err := Swaps(p.Machine)
	if err != nil {
		return err
	}
	var errs []error
	for _, device := range strings.Fields(e.Before) {
		if strings.Contains(" "+strings.Join(on, " ")+" ", " "+device+" ") {
			continue
		}
		if _, err := os.Stat(p.Path(device)); errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if p.FirstLine("/sys/block/"+filepath.Base(device)+"/disksize") == "0" { // zram that a reboot has emptied
			continue
		}
		_, err := machine.Output(context.Background(), nil, "swapon", "--", device)
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}

func isSwap(line string) bool {
	fields := strings.Fields(line)
	return len(fields) >= 3 && fields[0][0] != '#' && fields[2] == "swap"
}

// eachFstab passes every line of /etc/fstab through edit and, unless it is nil, gives done the
// lines that came out.
func (p *Pass) eachFstab(edit func(string) string, done func(was, is string) error) error {
	b, err := os.ReadFile(p.Path("/etc/fstab"))
	if err != nil {
		return machine.Ignore(fs.ErrNotExist, err)
	}
	var out strings.Builder
	lines := bufio.NewScanner(strings.NewReader(string(b)))
	for lines.Scan() {
		fmt.Fprintln(&out, edit(lines.Text()))
	}
	if done == nil || lines.Err() != nil {
		return lines.Err()
	}
	return done(string(b), out.String())
}

// editFstab rewrites /etc/fstab where edit changes a line, keeping its mode and owner.
func (p *Pass) editFstab(edit func(string) string) error {
	return p.eachFstab(edit, func(was, is string) error {
		if strings.TrimSuffix(was, "\n") == strings.TrimSuffix(is, "\n") {
			return nil
		}
		path := p.Path("/etc/fstab")
		info, err := os.Stat(path)
		if err != nil {
			return err
		}
		user, _ := files.Owner(info)
		return files.Replace(path, uint32(info.Mode().Perm()), user, func(w io.Writer) error {
			_, err := io.WriteString(w, is)
			return err
		})
	})
}
