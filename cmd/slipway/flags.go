package main

import (
	"encoding"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/slipway/slipway/internal/bundle/release"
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

// familyFlag is a flag with one address or range, or with one for each IP family and a comma between them.
type familyFlag struct{ primary, secondary encoding.TextUnmarshaler }

func (f familyFlag) Set(value string) error {
	first, second, both := strings.Cut(value, ",")
	if both && (first == "" || second == "" || strings.Contains(first, ":") == strings.Contains(second, ":")) {
		return errors.New("dual-stack takes one value of IPv4 and one of IPv6")
	}
	if err := f.primary.UnmarshalText([]byte(first)); err != nil {
		return err
	}
	return f.secondary.UnmarshalText([]byte(second))
}

func (familyFlag) String() string { return "" }
func (familyFlag) Type() string   { return "list" }

// trustFlag holds the values of --trust-bundle: digests of bundles and fingerprints of keys.
type trustFlag []string

func (f *trustFlag) add(cmd *cobra.Command) {
	cmd.Flags().Var(f, "trust-bundle", "also accept the bundle with this digest (sha256:…), or bundles signed with this key (SHA256:…); can be repeated")
}

func (f *trustFlag) Set(name string) error {
	if err := release.CheckTrustName(name); err != nil {
		return err
	}
	*f = append(*f, name)
	return nil
}

func (f *trustFlag) String() string { return strings.Join(*f, ",") }
func (*trustFlag) Type() string     { return "digest" }

// plus returns the flag's values and others, sorted and each once.
func (f *trustFlag) plus(others []string) []string {
	return slices.Compact(slices.Sorted(slices.Values(slices.Concat(*f, others))))
}
