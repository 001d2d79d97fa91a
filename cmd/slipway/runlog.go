package main

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"sync"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/safefile"
	"github.com/slipway/slipway/internal/base/sanitize"
	"github.com/slipway/slipway/internal/ui"
)

// runLog is the file of --log, as a flag. It gets one event a line: the verb's beginning, what happened, which commands ran on machines, and the
// end. It holds no secrets, since events and the arguments of commands hold none. Of the verb's own flags it holds only the names.
type runLog struct {
	path  string
	sink  event.Sink // nil without --log
	verb  string
	began time.Time

	mu     sync.Mutex
	file   *os.File
	failed error // the first write that did
}

func (l *runLog) Set(path string) error {
	if path == "" {
		return errors.New("expected the name of a file")
	}
	l.path = path
	return nil
}

func (l *runLog) String() string { return l.path }
func (*runLog) Type() string     { return "file" }

func logOf(cmd *cobra.Command) *runLog {
	return cmd.Root().PersistentFlags().Lookup("log").Value.(*runLog)
}

// open begins to write, behind what earlier runs have written.
func (l *runLog) open(cmd *cobra.Command) error {
	if l.path == "" {
		return nil
	}
	if err := checkLog(l.path); err != nil {
		return err
	}
	_, existing, err := safefile.Destination(l.path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) { // OpenFile names a missing folder better
		return fmt.Errorf("the log: %w", err)
	}
	mode := os.O_APPEND | os.O_RDWR
	if err == nil && existing == nil {
		mode |= os.O_CREATE | os.O_EXCL // follows no link that was planted after the check
	}
	file, err := os.OpenFile(l.path, mode, 0o600)
	if err != nil {
		return fmt.Errorf("the log: %w", err)
	}
	info, err := file.Stat()
	if err == nil && existing != nil && info.Mode().IsRegular() && !os.SameFile(info, existing) {
		err = fmt.Errorf("the log %s was replaced while it was opened: name a file in a folder of your own", l.path)
	}
	if err == nil && info.Mode().IsRegular() && info.Mode().Perm()&0o077 != 0 {
		err = fmt.Errorf("the log would go to %s, which others than you may read: name another file, or `chmod 600 %s`", l.path, sanitize.ShellWord(l.path))
	}
	if err != nil {
		return errors.Join(err, file.Close())
	}
	l.file, l.verb, l.began = file, cmd.CommandPath(), time.Now()
	l.sink = event.NewEncoder(l)
	flags := "flags:"
	cmd.Flags().Visit(func(f *pflag.Flag) { flags += " --" + f.Name })
	l.sink.Emit(event.Event{Kind: event.Started, Subject: l.verb, Message: cmd.Root().Version + "\n" + flags})
	return nil
}

// checkLog refuses a file that is no log, and a disk. A log may go to a terminal, a pipe or /dev/null.
func checkLog(path string) error {
	info, err := os.Stat(path)
	switch {
	case err != nil: // to open it says why, or creates it
		return nil
	case info.Mode()&(fs.ModeCharDevice|fs.ModeNamedPipe) != 0:
		return nil
	}
	return logOutput().CheckKind(path)
}

// orDiscard is for work that shows no course.
func (l *runLog) orDiscard() event.Sink {
	if l.sink == nil {
		return event.Discard
	}
	return l.sink
}

// Write is for the encoder, which does not look at errors.
func (l *runLog) Write(line []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	n, err := l.file.Write(line)
	if l.failed == nil {
		l.failed = err
	}
	return n, err
}

// end writes how the verb ended. A log that is not whole is told of, and does not change how it ended.
func (l *runLog) end(code int, err error) {
	if l.sink == nil {
		return
	}
	if err != nil {
		for _, f := range ui.Failures(err) {
			l.sink.Emit(event.Event{Kind: event.Failed, Node: f.Node, Subject: l.verb, Message: f.Error})
		}
	}
	l.sink.Emit(event.Event{Kind: event.Done, Subject: l.verb, Message: fmt.Sprintf("exit code %d", code), Seconds: time.Since(l.began).Seconds()})
	if err := errors.Join(l.failed, l.file.Close()); err != nil {
		fmt.Fprintf(os.Stderr, "Warning: the log is not whole: %v\n", err)
	}
}
