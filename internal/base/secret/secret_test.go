package secret

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
)

func TestRead(t *testing.T) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	dir := t.TempDir()
	file, open, fifo := filepath.Join(dir, "file"), filepath.Join(dir, "open"), filepath.Join(dir, "fifo")
	must(os.WriteFile(file, []byte("hunter2"), 0o600))
	must(os.WriteFile(open, []byte("hunter2"), 0o600))
	must(os.Chmod(open, 0o640))
	must(syscall.Mkfifo(fifo, 0o600))
	go func() { _ = os.WriteFile(fifo, []byte("hunter2"), 0) }() // the reader notices a failure
	out, in, err := os.Pipe()
	must(err)
	defer out.Close()
	_, err = in.WriteString("hunter2")
	must(err)
	must(in.Close())
	t.Setenv("PASSWORD", "hunter2")
	t.Setenv("EMPTY", "")

	for _, source := range []string{file, fifo, fmt.Sprint("/dev/fd/", out.Fd()), "env:PASSWORD"} {
		for range 2 {
			if got, err := Read(source); err != nil || string(got) != "hunter2" {
				t.Errorf("%s: got %q, %v", source, got, err)
			}
		}
	}
	for source, want := range map[string]string{
		open: "chmod 600 " + open, dir: "neither a file nor a pipe", "/dev/zero": "neither a file nor a pipe",
		file + "x": "no such file", "env:EMPTY": "is not set", "env:": "is not set",
	} {
		if _, err := Read(source); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", source, err, want)
		}
	}
}
