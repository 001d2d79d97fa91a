package main

import (
	"encoding"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/slipway/slipway/internal/base/remedy"
	"github.com/slipway/slipway/internal/base/sanitize"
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

// trustFlag holds the values of --trusted-bundles: digests of bundles and fingerprints of keys.
type trustFlag []string

func (f *trustFlag) add(cmd *cobra.Command) {
	cmd.Flags().Var(f, "trusted-bundles", "also accept the bundle with this digest (sha256:…), or bundles signed with this key (SHA256:…); can be repeated")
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

// fileFlag is the value of --file.
type fileFlag struct{ of *clusterFlags }

func (f fileFlag) Set(path string) error {
	if path == "" {
		return errors.New("expected the path of a cluster file")
	}
	if !slices.Contains(f.of.files, path) {
		f.of.files = append(f.of.files, path)
	}
	return nil
}

func (f fileFlag) String() string { return strings.Join(f.of.files, ",") }
func (fileFlag) Type() string     { return "file" }

// varsFlag holds the values of --var. A value may have commas and quotes, as a list or a map has.
type varsFlag map[string]string

func (f *varsFlag) Set(text string) error {
	name, value, found := strings.Cut(text, "=")
	if !found {
		return errors.New("expected name=value")
	}
	if *f == nil {
		*f = varsFlag{}
	}
	(*f)[name] = value
	return nil
}

func (*varsFlag) String() string { return "" }
func (*varsFlag) Type() string   { return "name=value" }

// callOf returns the flags by which the operator has named the cluster of cmd, for the commands in remedies. It returns nil
// if cmd reads no cluster file.
func callOf(cmd *cobra.Command) remedy.Call {
	f := clusterFlagsOf(cmd)
	if f == nil {
		return nil
	}
	return func(args []string) (words []string) {
		target, _, err := cmd.Root().Find(args)
		if err != nil || clusterFlagsOf(target) == nil || slices.Contains(args, "-f") {
			return nil
		}
		add := func(flag string, values ...string) {
			for _, value := range values {
				words = append(words, flag, sanitize.ShellWord(value))
			}
		}
		if foreign := foreignClusterFlags(cmd, target); foreign != nil {
			return foreign
		}
		add("-f", f.files...)
		add("--var-file", f.varFiles...)
		words = append(words, f.sealedVars()...)
		add("--trusted-bundles", f.trusted...)
		if f.keysInMemory && target.Flags().Lookup("keys-in-memory") != nil {
			words = append(words, "--keys-in-memory")
		}
		return words
	}
}

// clusterFlagsOf returns the flags that name the cluster of cmd, or nil if it has none.
func clusterFlagsOf(cmd *cobra.Command) *clusterFlags {
	if flag := cmd.Flags().Lookup("file"); flag != nil {
		if value, is := flag.Value.(fileFlag); is {
			return value.of
		}
	}
	return nil
}
