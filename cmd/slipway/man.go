package main

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/cobra/doc"

	"github.com/slipway/slipway/internal/base/safefile"
)

// newMan writes the man pages. It is hidden, since those who package Slipway need it, and nobody else.
func newMan() *cobra.Command {
	var out string
	cmd := &cobra.Command{
		Use:    "man --out DIR",
		Short:  "Write the man pages, one for each command",
		Hidden: true,
		Args:   asUsed,
		RunE: func(*cobra.Command, []string) error {
			if err := os.MkdirAll(out, 0o755); err != nil {
				return err
			}
			return writeManPages(newRoot(), out)
		},
	}
	cmd.Flags().StringVar(&out, "out", "", "folder for the pages, made if it is not there")
	_ = cmd.MarkFlagRequired("out") // fails only for a flag that does not exist
	return cmd
}

// writeManPages writes the page of cmd and those of the commands below it. The same program writes the same pages.
func writeManPages(cmd *cobra.Command, dir string) error {
	cmd.DisableAutoGenTag = true
	cmd.Long = markdown(cmd.Long)
	var page bytes.Buffer
	if err := doc.GenMan(cmd, &doc.GenManHeader{Section: "1", Source: "Slipway", Manual: "Slipway", Date: new(time.Time)}, &page); err != nil {
		return err
	}
	undated := bytes.Replace(page.Bytes(), []byte(`"Jan 0001"`), []byte(`""`), 1)
	name := strings.ReplaceAll(cmd.CommandPath(), " ", "-") + ".1"
	if err := safefile.Write(filepath.Join(dir, name), undated); err != nil {
		return err
	}
	for _, child := range cmd.Commands() {
		if !child.IsAvailableCommand() {
			continue
		}
		if err := writeManPages(child, dir); err != nil {
			return err
		}
	}
	return nil
}

// markdown keeps the lines of lists and tables in a help text, which are indented, as they are.
func markdown(help string) string {
	var b strings.Builder
	verbatim := false
	for line := range strings.Lines(help) {
		indented := strings.HasPrefix(line, "  ")
		if indented != verbatim && strings.TrimSpace(line) != "" {
			b.WriteString("\n```\n")
			verbatim = indented
		}
		b.WriteString(line)
	}
	if verbatim {
		b.WriteString("\n```\n")
	}
	return b.String()
}
