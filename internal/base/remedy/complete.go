package remedy

import (
	"regexp"
	"slices"
	"strings"
)

// word matches one word of a command line, with its quotes.
var word = regexp.MustCompile(`(?:'[^']*'|"[^"]*"|\\.|[^ ])+`)

// complete makes each call of slipway and kubectl in a line for the shell name the cluster of c.
func (c Call) complete(line string) string {
	var out, command []string
	for _, w := range word.FindAllString(line, -1) {
		if w == "|" || w == "&&" || w == "||" {
			out, command = slices.Concat(out, c.completeCommand(command), []string{w}), nil
		} else {
			command = append(command, w)
		}
	}
	return strings.Join(append(out, c.completeCommand(command)...), " ")
}

// completeCommand is [Call.complete] for the words of a single command.
func (c Call) completeCommand(words []string) []string {
	switch {
	case len(words) < 2:
		return words
	case words[0] == "sudo":
		return slices.Concat(words[:1], c.completeCommand(words[1:]))
	case words[0] == "kubectl":
		return c.kubectl(words[1:])
	case words[0] != "slipway":
		return words
	case words[1] == "kubectl":
		return c.kubectl(words[2:])
	case words[1] == "helm": // the other arguments are those of that program
		return slices.Concat(words[:2], c.flags(words[1:2]), words[2:])
	}
	return slices.Concat(words, c.flags(words[1:]))
}

// kubectl returns the command that runs kubectl with args on the cluster of c. Without --kubeconfig, a plain kubectl
// would act on the cluster of the user's current context.
func (c Call) kubectl(args []string) []string {
	if !slices.Contains(args, "--kubeconfig") {
		args = slices.Concat(c.flags([]string{"kubectl"}), args)
	}
	if slices.Contains(args, "--kubeconfig") {
		return slices.Concat([]string{"kubectl"}, args)
	}
	return slices.Concat([]string{"slipway", "kubectl"}, args)
}

func (c Call) flags(args []string) []string {
	if c == nil {
		return nil
	}
	return c(args)
}
