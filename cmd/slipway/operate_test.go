package main

import (
	"bufio"
	"context"
	"io"
	"strings"
	"testing"

	"github.com/spf13/cobra"
)

func TestCtrlCEndsAQuestion(t *testing.T) {
	in, typist := io.Pipe() // nobody types
	defer typist.Close()
	ctx, interrupt := context.WithCancel(t.Context())
	cmd := &cobra.Command{}
	cmd.SetContext(ctx)
	cmd.SetIn(in)
	cmd.SetErr(io.Discard)
	interrupt()
	if _, err := ask(cmd, bufio.NewReader(in), "Destroy it? "); err == nil || !strings.Contains(err.Error(), "nothing was changed: interrupted") {
		t.Errorf("got %v", err)
	}
}
