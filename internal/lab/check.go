//go:build linux

package lab

import (
	"bytes"
	"context"
	_ "embed"
	"fmt"
	"strings"
)

//go:embed check.sh
var checkScript string

// Check runs a script in the named machine that tests the kernel features that containerd and Kubernetes need. The
// error says which one does not work. The script leaves nothing behind.
func (l *Lab) Check(ctx context.Context, name string) error {
	cmd, err := l.Command(ctx, name, "/bin/sh", "-s")
	if err != nil {
		return err
	}
	var said bytes.Buffer
	cmd.Stdin, cmd.Stdout, cmd.Stderr = strings.NewReader(checkScript), &said, &said
	if err := cmd.Run(); err != nil {
		return fmt.Errorf("check %s: %w: %s", name, err, tail(said.Bytes(), 1024))
	}
	return nil
}
