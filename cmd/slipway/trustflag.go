package main

import (
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/slipway/slipway/internal/bundle/release"
)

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
