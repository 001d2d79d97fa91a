package record

import (
	"context"
	"encoding/hex"
	"fmt"
	"slices"

	"github.com/slipway/slipway/internal/base/sanitize"
	"github.com/slipway/slipway/internal/checkout"
)

// Source says where the files of an apply came from.
type Source struct {
	Commit checkout.Commit `json:"commit"`
	Clean  bool            `json:"clean,omitempty"` // no tracked file was changed
	// Others is a keyed digest of the inputs that the commit does not determine: variables, secrets and untracked files.
	Others string `json:"others"`
}

// UseCheckout tells l that in comes from c. An apply then counts as seen if c has all that it was made from, and the next
// entry names the commit.
func (l *Log) UseCheckout(ctx context.Context, c *checkout.Checkout, in Inputs) {
	others := l.via.Certs.Digest("inputs outside of git", fmt.Appendf(nil, "%q %q %q", c.Untracked, l.via.Cluster.OutsideInputs(), in.secrets))
	l.source = &Source{Commit: c.Head, Clean: c.IsClean, Others: hex.EncodeToString(others[:12])}
	if l.last == nil {
		return
	}
	applies := slices.DeleteFunc(l.last.entries(), func(e Entry) bool { return e.Command != "apply" || e.File == "" })
	for i, e := range slices.Backward(applies) {
		if e.Source == nil {
			continue
		}
		isContained := c.Contains(ctx, e.Source.Commit)
		isSeen, isLast := isContained && e.Source.Clean && e.Source.Others == l.source.Others, i == len(applies)-1
		switch {
		case isSeen:
			l.contained = e.Serial
		case !isLast:
		case isContained && !e.Source.Clean:
			l.doubt = "the last apply had edits that were not committed"
		case isContained:
			l.doubt = "the last apply had other variables, secrets or untracked files"
		case c.IsShallow:
			l.doubt = "this clone is shallow. To mend that: `git fetch --unshallow`"
		default:
			l.lacked = &e
		}
		if isContained || c.IsShallow {
			return
		}
	}
}

// DescribeLackedCommit returns a sentence if the checkout lacks the commit of the last apply, and in differs from what
// that has applied. Otherwise it returns "".
func (l *Log) DescribeLackedCommit(in Inputs) string {
	if l.lacked == nil || len(in.changed(l.last)) == 0 {
		return ""
	}
	return sanitize.Line(fmt.Sprintf("This checkout is out of date: it lacks the commit of the last apply, %s", l.lacked.Source.Commit.Short()))
}

// DescribeUnseen returns a warning about the entries of others that the operator's files may not know of, or "".
func (l *Log) DescribeUnseen() string {
	since := l.OthersEntries()
	if len(since) == 0 {
		return ""
	}
	text := "these files may not know of the cluster's last change: " + since[len(since)-1].String()
	if l.doubt != "" {
		return text + ". Git cannot tell, because " + l.doubt
	}
	if len(since) > 1 {
		text += fmt.Sprintf(", after %d other changes", len(since)-1)
	}
	return text
}
