package status

import (
	"strings"

	"github.com/slipway/slipway/internal/check"
)

// fromMessage returns a problem for the message of another package's error or record. If the message has the form
// "summary: detail", the detail becomes the evidence. A prefix of up to three words, as in "list nodes: timeout", is no
// summary. [check.Problem.Message] returns the message unchanged in either case.
func fromMessage(topic check.Topic, message, remedy string) check.Problem {
	p := check.Problem{Topic: topic, What: message, Remedy: remedy}
	if summary, detail, ok := strings.Cut(message, ": "); ok && strings.Count(summary, " ") > 2 {
		p.What, p.Evidence = summary, []string{detail}
	}
	return p
}

// fromError returns a problem without topic or remedy for a check that could not run.
func fromError(err error) check.Problem { return fromMessage("", err.Error(), "") }
