package main

import (
	"bufio"
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/safefile"
	"github.com/slipway/slipway/internal/base/sanitize"
	"github.com/slipway/slipway/internal/config/scaffold"
)

func newNew() *cobra.Command {
	var out string
	var overwrite bool
	cmd := &cobra.Command{
		Use:   "new",
		Short: "Write a first cluster file",
		Long: `New writes a cluster file from the addresses of your machines. Comments in it say what you may want to
change next. On a terminal, new asks for what you do not give as a flag. In a script, --name and
--control-planes are required, and --endpoint if there are several control planes.

The endpoint is a free address in the machines' network. The control planes share it, so that clients
reach the API as long as one of them works. If your network does not let an address move, as in many
clouds, leave it empty (--endpoint ""): then each node finds the API servers by itself.

Nothing is connected to. The next step is slipway node scan.`,
		Example: `  slipway new
  slipway new --name prod --control-planes 10.0.0.11 --workers 10.0.0.21,10.0.0.22 --ssh-user debian
  slipway new --name prod --control-planes 10.0.0.11,10.0.0.12,10.0.0.13 --endpoint 10.0.0.100 -f prod.hcl`,
		Args: asUsed,
		RunE: func(cmd *cobra.Command, _ []string) error {
			o, err := output(cmd)
			if err != nil {
				return err
			}
			if err := vacant(out, overwrite); err != nil {
				return err
			}
			answers, err := interview(cmd, out)
			if err != nil {
				return err
			}
			if out == "-" {
				_, err := cmd.OutOrStdout().Write(answers.File())
				return err
			}
			if err := vacant(out, overwrite); err != nil { // questions take their time
				return err
			}
			if err := safefile.Write(out, answers.File()); err != nil {
				return err
			}
			next := "`slipway node scan`"
			if given(cmd.Flags().Lookup("file")) {
				next = "`slipway node scan -f " + sanitize.ShellWord(out) + "`"
			}
			o.Note("%s describes the cluster %s. Next, collect the machines' host keys: %s", out, answers.Name, next)
			return nil
		},
	}
	for _, q := range questions() {
		cmd.Flags().String(q.flag, "", q.help)
	}
	cmd.Flags().StringVarP(&out, "file", "f", "cluster.hcl", "the file to write; - for standard output")
	replaceFile.sets(cmd, &overwrite)
	_ = cmd.MarkFlagFilename("file", "hcl") // these fail only for a flag that does not exist
	_ = cmd.MarkFlagFilename("private-key")
	return cmd
}

// vacant refuses a file that exists, unless it may be overwritten, and a folder that does not.
func vacant(path string, overwrite bool) error {
	if path == "-" {
		return nil
	}
	if err := clusterFileOutput().Check(path); err != nil {
		return err
	}
	if _, err := os.Lstat(path); err == nil && !overwrite {
		return exit.Errorf(exit.Input, "%s exists already, and was not changed: name another file, or replace it with `--accept replace-file`", path)
	}
	return nil
}

// question is one thing that slipway new has to know. A flag answers it, or a person on a terminal.
type question struct {
	flag, help string
	text       string
	usual      func() string               // what Enter takes, and a script that does not give the flag; nil for nothing
	none       string                      // what nothing means; "" if it is no answer
	needed     bool                        // a script must give the flag
	open       func(scaffold.Answers) bool // whether the answer matters if the flag is not given; nil for yes
	set        func(a *scaffold.Answers, answer string) error
}

func questions() []question {
	several := func(a scaffold.Answers) bool { return len(a.ControlPlanes) > 1 }
	return []question{{
		flag: "name", help: "name of the cluster, such as prod", needed: true,
		text: "Name of the cluster", usual: func() string { return "prod" },
		set: func(a *scaffold.Answers, answer string) error { a.Name = answer; return nil },
	}, {
		flag: "control-planes", help: "addresses of the control planes (1, 3, 5 or 7), with commas", needed: true,
		text: "Addresses of the control planes (1, 3, 5 or 7), with commas",
		set:  func(a *scaffold.Answers, answer string) error { a.ControlPlanes = addresses(answer); return nil },
	}, {
		flag: "workers", help: "addresses of the workers, with commas (default none)",
		text: "Addresses of the workers, with commas", none: "none",
		set: func(a *scaffold.Answers, answer string) error { a.Workers = addresses(answer); return nil },
	}, {
		flag: "endpoint", help: `a free address that the control planes share ("" for none)`, needed: true,
		text: "Endpoint, a free address in their network that the control planes share", none: "none", open: several,
		set: func(a *scaffold.Answers, answer string) error { a.Endpoint = answer; return nil },
	}, {
		flag: "ssh-user", help: "SSH user: root, or one with sudo (default: as ~/.ssh/config says, or else root)",
		text: "SSH user, root or one with sudo", usual: scaffold.DefaultUser, none: "as in ~/.ssh/config",
		set: func(a *scaffold.Answers, answer string) error { a.User = answer; return nil },
	}, {
		flag: "private-key", help: "SSH private key (default: the one that ssh would use)",
		text: "SSH private key", usual: scaffold.FindDefaultKey, none: "the one that ssh uses",
		set: func(a *scaffold.Answers, answer string) (err error) {
			if a.PrivateKey = answer; answer != "" {
				a.PrivateKey, err = scaffold.KeyPath(answer)
			}
			return err
		},
	}}
}

func addresses(list string) []string {
	return strings.FieldsFunc(list, func(r rune) bool { return r == ',' || r == ' ' })
}

// interview has the questions answered, for a cluster file at path. Each answer is checked together with those before it. A person who gives a wrong
// one is asked again. A script is told all that is wrong or missing at once.
func interview(cmd *cobra.Command, path string) (scaffold.Answers, error) {
	answers := scaffold.Answers{Name: "prod", ControlPlanes: []string{"192.0.2.1"}, User: "root"} // good ones, until the real ones are there
	in, person := bufio.NewReader(cmd.InOrStdin()), onTerminal(cmd)
	var faults []error
	for _, q := range questions() {
		flag := cmd.Flags().Lookup(q.flag)
		answer, given := flag.Value.String(), flag.Changed
		switch {
		case given:
		case q.open != nil && !q.open(answers):
			continue
		case !person && q.needed:
			faults = append(faults, fmt.Errorf("--%s is missing: %s", q.flag, q.help))
			continue
		case !person:
			answer, given = q.standard(), true
		}
		for {
			if !given {
				var err error
				if answer, err = q.ask(cmd, in); err != nil {
					return answers, err
				}
			}
			next := answers
			err := q.set(&next, answer)
			if err == nil {
				err = next.Check(path)
			}
			if err == nil {
				answers = next
				break
			}
			if !person {
				faults = append(faults, fmt.Errorf("--%s: %w", q.flag, err))
				break
			}
			fmt.Fprintln(cmd.ErrOrStderr(), err)
			given = false
		}
	}
	if len(faults) > 0 {
		return answers, exit.Wrap(errors.Join(faults...)).WithCode(exit.Input)
	}
	return answers, nil
}

func (q question) standard() string {
	if q.usual == nil {
		return ""
	}
	return q.usual()
}

// ask asks a person, who may take what is in brackets with Enter.
func (q question) ask(cmd *cobra.Command, in *bufio.Reader) (string, error) {
	usual, offered := q.standard(), ""
	if shown := cmp.Or(usual, q.none); shown != "" {
		offered = " [" + shown + "]"
	}
	answer, err := ask(cmd, in, q.text+offered+": ")
	if errors.Is(err, io.EOF) {
		fmt.Fprintln(cmd.ErrOrStderr())
		return "", exit.New(exit.Input, "nothing was written: there was no answer", "")
	}
	return cmp.Or(answer, usual), err
}
