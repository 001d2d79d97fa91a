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

// HasEtcdData reports whether the machine holds the data of an etcd member, with a file in its write-ahead log.
func HasEtcdData(ctx context.Context, m *Machine) (bool, error) {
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
