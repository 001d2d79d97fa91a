package main

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"github.com/slipway/slipway/internal/base/exit"
)

// yesFlag answers every question of agreed beforehand.
func yesFlag(cmd *cobra.Command, into *bool) {
	cmd.Flags().BoolVarP(into, "yes", "y", false, "do not ask for confirmation")
}

// agreed asks for the name of what is at stake, so that nobody agrees to the wrong thing by habit. Any other answer, or none, is a no.
func agreed(cmd *cobra.Command, name, question string, args ...any) error {
	answer, err := ask(cmd, bufio.NewReader(cmd.InOrStdin()), fmt.Sprintf(question, args...))
	if err != nil && !errors.Is(err, io.EOF) {
		return err
	}
	if answer != name {
		return exit.Errorf(exit.Input, "nothing was changed: the answer was not %q (--yes goes on without asking)", name)
	}
	return nil
}

// allShown reports whether each of risks is among those that the operator was shown. A consent covers no others.
func allShown(risks, shown []string) bool {
	return !slices.ContainsFunc(risks, func(risk string) bool { return !slices.Contains(shown, risk) })
}

// changedSinceShown returns the error for a plan that does more than the one that the operator has agreed to.
func changedSinceShown() error {
	return exit.New(exit.Failed, "the cluster has changed since the plan was shown", "nothing was changed: run this again")
}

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
