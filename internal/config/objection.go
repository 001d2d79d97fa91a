package config

import (
	"cmp"
	"slices"

	"github.com/hashicorp/hcl/v2"

	"github.com/slipway/slipway/internal/config/hclfile"
)

// Places holds the source positions of the settings that an [Objection] can point at. A setting that the file omits has
// the position of its block's header.
type Places struct {
	Cluster    hcl.Range // the head of the cluster block
	Kubernetes hcl.Range
	Plugin     hcl.Range
	Proxy      hcl.Range
	Pods       hcl.Range
	Services   hcl.Range
	DNS        hcl.Range
	Flags      map[string]map[string]hcl.Range // by program and flag, as in Cluster.Flags

	RouterPassword hcl.Range // the first password_file of a router; the zero Range if there is none
}

// Objection is a reason to reject a setting that passed loading, for example because the running cluster cannot make
// that change. [Cluster.Refuse] turns objections into an error.
type Objection struct {
	At      hcl.Range
	Summary string // "Changed address"
	Detail  string // what was expected, and the remedy, in sentences
}

// Refuse returns an error that shows the objections with source snippets, in the file's order. It returns nil if there
// are no objections.
func (c *Cluster) Refuse(objections ...Objection) error {
	if len(objections) == 0 {
		return nil
	}
	slices.SortStableFunc(objections, func(a, b Objection) int { return cmp.Compare(a.At.Start.Byte, b.At.Start.Byte) })
	var diags hcl.Diagnostics
	for _, o := range objections {
		at := o.At
		if at.Filename == "" { // a cluster that was not read from a file
			at = hcl.Range{Filename: c.File, Start: hcl.InitialPos, End: hcl.InitialPos}
		}
		diags = append(diags, &hcl.Diagnostic{Severity: hcl.DiagError, Summary: o.Summary, Detail: o.Detail, Subject: &at})
	}
	return hclfile.NewError(diags, c.sources)
}
