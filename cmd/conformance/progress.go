package main

import (
	"bytes"
	"regexp"
	"strconv"

	"github.com/slipway/slipway/internal/base/event"
)

// progress reads what ginkgo prints, as an io.Writer, and tells how far the tests are. ginkgo itself could tell it to a server, but since
// Kubernetes 1.36 the tests leave out those that have ended.
type progress struct {
	sink        event.Sink
	rest        []byte // the beginning of a line
	done, total int64
	failed      bool // the next line names the test that has
}

var (
	willRun = regexp.MustCompile(`^Will run (\d+) of \d+ specs`)
	hasRun  = regexp.MustCompile(`^(?:•|S) (?:\[([A-Z]+)\] )?\[[0-9.]+ seconds\]`) // "• [23.715 seconds]", "• [FAILED] [1.308 seconds]"
)

func (p *progress) Write(text []byte) (int, error) {
	p.rest = append(p.rest, text...)
	for {
		line, rest, ended := bytes.Cut(p.rest, []byte("\n"))
		if !ended {
			return len(text), nil
		}
		if err := p.read(line); err != nil {
			return 0, err
		}
		p.rest = rest
	}
}

func (p *progress) read(line []byte) error {
	if p.failed {
		p.failed = false
		p.sink.Emit(event.Event{Kind: event.Warning, Subject: "failed", Message: string(line)})
		return nil
	}
	if found := willRun.FindSubmatch(line); found != nil {
		var err error
		if p.total, err = strconv.ParseInt(string(found[1]), 10, 64); err != nil {
			return err
		}
	} else if found := hasRun.FindSubmatch(line); found != nil {
		p.done++
		state := string(found[1])
		p.failed = state != "" && state != "SKIPPED"
	} else {
		return nil
	}
	p.sink.Emit(event.Event{Kind: event.Progress, Done: p.done, Total: p.total})
	return nil
}
