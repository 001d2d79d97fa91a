package main

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/slipway/slipway/bootstrap/apply"
	"github.com/slipway/slipway/internal/plan"
	"github.com/slipway/slipway/internal/ui"
)

// overruleFlag is the consent to undo other operators' work. It names a serial number, so it is good for one apply only.
func overruleFlag(cmd *cobra.Command, into *string) {
	cmd.Flags().StringVar(into, "overrule", "", "go on although the file undoes what others have applied; the value is the `serial` number that plan shows")
}

// askOverrule shows p, and asks for consent to its Reverts. It returns the value for apply.Options.Overrule.
func askOverrule(cmd *cobra.Command, o *ui.Output, p *plan.Plan, full bool) (string, error) {
	if err := o.Plan(p, full); err != nil {
		return "", err
	}
	serial := strconv.FormatInt(p.Serial, 10)
	question := fmt.Sprintf("\n%s.\nTo undo that work, type the serial number, %s: ", strings.Join(p.Reverts, ".\n"), serial)
	answer, err := ask(cmd, bufio.NewReader(cmd.InOrStdin()), question)
	if err != nil && !errors.Is(err, io.EOF) {
		return "", err
	}
	if answer != serial {
		return "", &apply.RevertError{Plan: p}
	}
	return serial, nil
}
