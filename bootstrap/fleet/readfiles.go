package fleet

import (
	"bytes"
	"context"
	"encoding/base64"
	"fmt"
	"os"
	"strconv"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/client/host"
)

// GuardUnbound returns an error if m's etcd data only seems to be missing, because nothing has mounted it from the data
// directory. It needs m's facts.
func GuardUnbound(m *Machine) error {
	if !m.Facts.Layout.EtcdUnbound {
		return nil
	}
	return UnfitError(m.Node.Name, layout.EtcdUnbound, layout.BindEtcdRemedy)
}

// HasEtcdData reports whether the machine holds the data of an etcd member, with a file in its write-ahead log. It
// returns the error of [GuardUnbound] if the data is there, but not at its place.
func HasEtcdData(ctx context.Context, m *Machine) (bool, error) {
	if err := GuardUnbound(m); err != nil {
		return false, err
	}
	var found host.LimitedBuffer
	err := m.run(ctx, host.Command{
		Args:   []string{"sh", "-c", `set -- "$1"/*.wal; test ! -e "$1" || echo yes`, "slipway", layout.EtcdWAL},
		Stdout: &found, Root: true,
	})
	return len(found.Bytes()) > 0, err
}

// ReadFiles reads files on m as root, in one round trip, and returns their contents by path. Missing and empty files are
// left out. Nothing is written to the local disk.
func ReadFiles(ctx context.Context, m *Machine, paths []string) (map[string][]byte, error) {
	const script = `i=0; for f; do test ! -e "$f" || { printf '%d ' $i; base64 -w0 -- "$f" || exit; echo; }; i=$((i + 1)); done`
	var text host.LimitedBuffer
	args := append([]string{"sh", "-c", script, "slipway-fetch"}, paths...)
	if err := m.run(ctx, host.Command{Args: args, Stdout: &text, Root: true}); err != nil {
		return nil, err
	}
	files := map[string][]byte{}
	for line := range bytes.Lines(text.Bytes()) {
		number, code, _ := bytes.Cut(bytes.TrimSuffix(line, []byte("\n")), []byte(" "))
		i, err := strconv.Atoi(string(number))
		if err != nil || i < 0 || i >= len(paths) {
			return nil, fmt.Errorf("%s: it was asked for %d files and answered with number %.20q", m.Host, len(paths),
				number)
		}
		content, err := base64.StdEncoding.AppendDecode(nil, code)
		if err != nil {
			return nil, fmt.Errorf("%s: %s: %w", m.Host, paths[i], err)
		}
		if len(content) > 0 {
			files[paths[i]] = content
		}
	}
	return files, nil
}

// FileExists reports whether path exists on the machine that this process runs on. Any error counts as false.
func FileExists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}
