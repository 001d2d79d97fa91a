package main

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"github.com/slipway/slipway/bootstrap/operation"
	"github.com/slipway/slipway/bootstrap/reach"
	"github.com/slipway/slipway/bootstrap/state/record"
	"github.com/slipway/slipway/internal/backup/verify"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/checkout"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/plan"
	"github.com/slipway/slipway/internal/ui"
	"github.com/slipway/slipway/internal/ui/live"
	"github.com/slipway/slipway/internal/ui/look"
)

// runner runs an operation on one cluster, under a live display.
type runner struct {
	cmd     *cobra.Command
	out     *ui.Output
	cluster *config.Cluster
	nodes   []config.Node // that the display shows
	title   string
	options reach.Options
	yes     bool
	dryRun  bool

	query       bool // the display disappears at the end
	alwaysAsks  bool // nothing is done without consent
	showsAlways bool // the plan is shown also if nobody is asked
}

// runner returns a runner for the command cmd on the cluster c. here is the node that it runs on, or "".
func (f *clusterFlags) runner(cmd *cobra.Command, o *ui.Output, c *config.Cluster, here string) runner {
	r := newRunner(cmd, o, c, here, f.timeout)
	r.options.KeysInMemory, r.options.BreakLock, r.options.ReplacesOriginal = f.keysInMemory, f.breakLock, f.replacesOriginal
	r.options.AcceptsFailedRehearsal = f.failedRehearsal
	return r
}

func newRunner(cmd *cobra.Command, o *ui.Output, c *config.Cluster, here string, timeout time.Duration) runner {
	return runner{cmd: cmd, out: o, cluster: c, nodes: c.Nodes, title: strings.TrimPrefix(cmd.CommandPath(), "slipway "),
		options: reach.Options{LocalNode: here, Timeout: timeout, Rehearser: new(verify.Rehearser)},
		yes:     isSet(cmd, "yes"), dryRun: isSet(cmd, "dry-run")}
}

// runnerOfFile returns a runner for the cluster file.
func (f *clusterFlags) runnerOfFile(cmd *cobra.Command) (runner, error) {
	o, err := output(cmd)
	if err != nil {
		return runner{}, err
	}
	c, err := f.load()
	if err != nil {
		return runner{}, err
	}
	return f.runner(cmd, o, c, ""), nil
}

// runnerOfEither returns a runner for the cluster that [clusterFlags.which] chooses.
func (f *clusterFlags) runnerOfEither(cmd *cobra.Command) (runner, error) {
	o, err := output(cmd)
	if err != nil {
		return runner{}, err
	}
	c, here, err := f.which(cmd)
	if err != nil {
		return runner{}, err
	}
	return f.runner(cmd, o, c, here), nil
}

// checkout returns the working tree of git that has the cluster file, or nil.
func (r runner) checkout() *checkout.Checkout {
	return checkout.Open(r.cmd.Context(), r.cluster.File, r.cluster.InputPaths())
}

func (r runner) follow(work func(*reach.Reach) error) (live.Feed, error) {
	return followNodes(r.out, r.cluster, r.nodes, r.options.Timeout, r.title, r.query, r.options, work)
}

// prepareOnly returns the plan of op, which cannot run any more.
func prepareOnly[P operation.Planned](r runner, op operation.Operation[P]) (p P, err error) {
	r.query = true
	_, err = r.follow(func(via *reach.Reach) (err error) {
		p, err = op.Prepare(r.cmd.Context(), via)
		return err
	})
	return p, err
}

// preview prints p as the answer of a dry run, and returns the [quietExit] that ends the command. show is as for [operate].
func preview[P operation.Planned](o *ui.Output, p P, show func(P) error) error {
	common := p.Common()
	if show == nil || o.Events() != nil {
		show = func(P) error { return o.DryRun(common.Steps, common.Risks, common.Warnings) }
	}
	if err := show(p); err != nil {
		return err
	}
	for _, text := range common.Warnings {
		o.Warn("%s", text)
	}
	showRisks(o, common.Risks)
	if len(common.Steps) == 0 {
		o.Note("Nothing to do.")
		return quietExit(exit.Done)
	}
	o.Note("This was a dry run: nothing was changed.")
	return quietExit(exit.Changes)
}

// previews collects the results of a command that runs several operations, so that a dry run shows them all.
type previews struct{ pending bool }

// next returns nil if err is the end of a [preview], and otherwise err.
func (p *previews) next(err error) error {
	isPending := errors.Is(err, quietExit(exit.Changes))
	if p.pending = p.pending || isPending; isPending || errors.Is(err, quietExit(exit.Done)) {
		return nil
	}
	return err
}

// end returns the command's result, given that of its last operation.
func (p *previews) end(err error) error {
	if p.next(err) == nil && p.pending {
		return quietExit(exit.Changes)
	}
	return err
}

// operateOn is [operate] on a reach that is open, and without a display. op must have no risks.
func operateOn[P operation.Planned](cmd *cobra.Command, o *ui.Output, via *reach.Reach, op operation.Operation[P]) (P, error) {
	p, err := op.Prepare(cmd.Context(), via)
	switch {
	case err != nil:
		return p, err
	case isSet(cmd, "dry-run"):
		return p, preview(o, p, nil)
	}
	return p, p.Common().Run(cmd.Context(), operation.Consent{})
}

// operate runs op with the operator's consent, and returns its last plan, which is nil if planning has failed. show prints
// a plan before the question. If it is nil, the steps are printed. A dry run returns no plan, and the error of [preview].
func operate[P operation.Planned](r runner, op operation.Operation[P], show func(P) error) (P, error) {
	if r.dryRun {
		var none P
		p, err := prepareOnly(r, op)
		if err != nil {
			return none, err
		}
		return none, preview(r.out, p, show)
	}
	if show == nil {
		show = func(p P) error { return r.out.Steps(p.Common().Steps) }
	}
	if r.out.Events() != nil { // a program reads either events or the plan, and is never asked
		if r.query = r.query || r.alwaysAsks && !r.yes; !r.query && !r.showsAlways {
			show = func(P) error { return nil }
		}
	}
	r.out.RunsSteps = true
	ctx := r.cmd.Context()
	var feed live.Feed
	var began time.Time // of the last attempt, so that the time of an answer does not count
	p, err := withConsent(r.cmd, r.out, r.yes, show, func(c operation.Consent) (p P, err error) {
		began = time.Now()
		feed, err = r.follow(func(via *reach.Reach) (err error) {
			if p, err = op.Prepare(ctx, via); err != nil {
				return err
			}
			if r.showsAlways && c.Shown == nil && c.Check(p.Common()) == nil {
				resume := event.PauseDisplay(via.Sink)
				err := show(p)
				showRisks(r.out, p.Common().Risks)
				if resume(); err != nil {
					return err
				}
			}
			return p.Common().Run(ctx, c)
		})
		return p, err
	})
	r.out.LogTimes(feed.Times(), time.Since(began))
	return p, err
}

// withConsent calls run, which plans an operation and runs it, until it has the consent that its plan needs. No connection
// and no lock is held while a question is open, so each answer is followed by a new plan.
func withConsent[P operation.Planned](
	cmd *cobra.Command, o *ui.Output, yes bool, show func(P) error, run func(operation.Consent) (P, error),
) (P, error) {
	for consent := (operation.Consent{Yes: yes}); ; {
		p, err := run(consent)
		if errors.Is(err, record.ErrChanged) {
			o.Warn("Another command has changed the cluster since the plan was made. Planning again.")
			continue
		}
		missing, is := errors.AsType[*operation.ConsentError](err)
		if !is || missing.Plan != p.Common() {
			return p, err
		}
		if consent.Shown != nil {
			o.Warn("The cluster has changed since the plan was shown.")
		}
		if err := show(p); err != nil {
			return p, err
		}
		if err := confirm(cmd, o, missing); err != nil {
			return p, err
		}
		consent.Shown = missing.Plan
	}
}

// confirm asks for the name of what is at stake, so that nobody agrees to the wrong thing by habit. It asks only a person,
// because the input of a script may be meant for another program. Without one, it returns missing.
func confirm(cmd *cobra.Command, o *ui.Output, missing *operation.ConsentError) error {
	if !canAsk(cmd, o) {
		return missing
	}
	name := missing.Plan.Subject
	question := ""
	for _, r := range missing.Risks {
		question += look.Clean(o.Call.Text(r.Text)) + ".\n"
	}
	answer, err := ask(cmd, bufio.NewReader(cmd.InOrStdin()), o.Wrap(fmt.Sprintf("\n%sType %s to go on: ", question, name)))
	if err != nil && !errors.Is(err, io.EOF) {
		return err
	}
	if answer != name {
		return exit.Errorf(exit.Input, "nothing was changed: the answer was not %q (--yes goes on without asking)", name)
	}
	return nil
}

func showRisks(o *ui.Output, risks []plan.Risk) {
	for _, r := range risks {
		o.Warn("%s.", r.Text)
	}
}

// canAsk reports whether a person reads the output and can answer.
func canAsk(cmd *cobra.Command, o *ui.Output) bool { return o.Events() == nil && onTerminal(cmd) }

// ask shows a question and reads one line. The error is io.EOF if there is none. Ctrl-C ends the question.
func ask(cmd *cobra.Command, in *bufio.Reader, question string) (string, error) {
	fmt.Fprint(cmd.ErrOrStderr(), question)
	lines := make(chan string, 1)
	go func() {
		defer exit.OnPanic()
		line, err := in.ReadString('\n')
		if line != "" || err == nil {
			lines <- strings.TrimSpace(line)
		}
		close(lines)
	}()
	select {
	case <-cmd.Context().Done(): // Ctrl-C does not end the reading
		fmt.Fprintln(cmd.ErrOrStderr())
		return "", exit.New(exit.Input, "nothing was changed: interrupted", "")
	case answer, there := <-lines:
		if !there {
			return "", io.EOF
		}
		return answer, nil
	}
}

// onTerminal reports whether a person can answer questions.
func onTerminal(cmd *cobra.Command) bool {
	in, _ := cmd.InOrStdin().(*os.File)
	return in != nil && term.IsTerminal(int(in.Fd()))
}
