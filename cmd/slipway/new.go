package main

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/safefile"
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

Nothing is connected to. The next step is slipway hosts scan.`,
		Example: `  slipway new
  slipway new --name prod --control-planes 10.0.0.11 --workers 10.0.0.21,10.0.0.22 --ssh-user debian
  slipway new --name prod --control-planes 10.0.0.11,10.0.0.12,10.0.0.13 --endpoint 10.0.0.100 --out prod.hcl`,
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
			named := ""
			if out != "cluster.hcl" || os.Getenv(variable("file")) != "" {
				named = " -f " + out
			}
			o.Note("%s describes the cluster %s. Next, collect the machines' host keys: slipway hosts scan%s", out, answers.Name, named)
			return nil
		},
	}
	for _, q := range questions() {
		cmd.Flags().String(q.flag, "", q.help)
	}
	cmd.Flags().StringVar(&out, "out", "cluster.hcl", "the file to write; - for standard output")
	cmd.Flags().BoolVar(&overwrite, "overwrite", false, "replace the file if it exists")
	_ = cmd.MarkFlagFilename("out", "hcl") // these fail only for a flag that does not exist
	_ = cmd.MarkFlagFilename("private-key")
	return cmd
}

// vacant refuses a file that exists, unless it may be overwritten, and a folder that does not.
func vacant(path string, overwrite bool) error {
	if path == "-" {
		return nil
	}
	_, err := os.Lstat(path)
	if err == nil && !overwrite {
		return exit.Errorf(exit.Input, "%s exists already, and was not changed: name another file with --out, or replace it with --overwrite", path)
	}
	if errors.Is(err, fs.ErrNotExist) {
		_, err = os.Stat(filepath.Dir(path))
	}
	if err != nil {
		return exit.Errorf(exit.Input, "--out %s: %w", path, err)
	}
	return nil
}
