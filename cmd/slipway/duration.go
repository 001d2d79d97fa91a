package main

import (
	"errors"
	"time"

	"github.com/spf13/pflag"

	"github.com/slipway/slipway/internal/config/hclfile"
)

// duration is a length of time as a flag. It is written as in the cluster file: 365d, 12h or 90m.
type duration time.Duration

func durationVar(flags *pflag.FlagSet, value *time.Duration, name string, usual time.Duration, usage string) {
	*value = usual
	flags.Var((*duration)(value), name, usage)
}

func (d *duration) Set(text string) error {
	v, err := hclfile.ParseDuration(text)
	*d = duration(v)
	return err
}

func (d *duration) String() string {
	if *d == 0 {
		return "" // where there is a default all the same, the flag's description says it
	}
	return hclfile.FormatDuration(time.Duration(*d))
}

func (*duration) Type() string { return "duration" }

// waiting is a duration above zero.
type waiting duration

func (w *waiting) Set(text string) error {
	if err := (*duration)(w).Set(text); err != nil || *w <= 0 {
		return errors.New("expected a duration above 0 with its unit, such as 10m")
	}
	return nil
}

func (w *waiting) String() string { return (*duration)(w).String() }

func (*waiting) Type() string { return "duration" }
