package main

import (
	"errors"
	"strings"
	"testing"

	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/ui"
)

func TestRemedyNamesTheCommandOfItsFlag(t *testing.T) {
	for _, c := range []struct {
		command, advice string
		refers          bool
	}{
		{"certs rotate", "add `--accept reuse=w-1`", true},
		{"certs extend", "`--accept data-loss=cp-1` replaces the member", true},
		{"export kubeadm", "add `--accept reuse=w-1`", true},
		{"apply", "add `--accept reuse=w-1`", false},
		{"backup restore", "add `--accept reuse=w-1`", false},
		{"status", "use `--accept break-lock` with apply or destroy", false},
		{"status", "add `--accept retired-key`", false},
	} {
		cmd, _, err := newRoot().Find(strings.Fields(c.command))
		if err != nil {
			t.Fatal(err)
		}
		var printed strings.Builder
		o := ui.New(&printed, &printed, ui.Text)
		o.AdaptRemedy = func(advice string) string { return referToApply(cmd, advice) }
		o.Error(errors.Join(exit.New(exit.Machine, "refused", c.advice)))
		if strings.Contains(printed.String(), "belongs to") != c.refers {
			t.Errorf("%s prints %q", c.command, &printed)
		}
	}
}
