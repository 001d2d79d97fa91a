// Package remedy turns what a message tells the operator to do into data, and into text that works when it is pasted.
//
// A message is a sentence. It has each action between backquotes:
//
//	bring it back first: `slipway node in w-1`
//	if the disk is lost for good, add `--accept data-loss=cp-1`
//	write `kubernetes = "1.37.3"` into the cluster file
//
// The code that writes a message does not know how the operator has named the cluster. A [Call] adds that when the
// message is printed. Untrusted text must pass sanitize.Line first, which removes backquotes.
package remedy

import (
	"regexp"
	"slices"
	"strings"
)

// Actions are the parts of a message that a program can use. They may be alternatives, and may have placeholders in
// upper case: the sentence says when and where each applies.
type Actions struct {
	Commands []string `json:"commands,omitempty"` // lines for a POSIX shell
	Flags    []string `json:"flags,omitempty"`    // to add to the command that has failed
	Edits    []string `json:"edits,omitempty"`    // HCL for the cluster file
}

// Call returns the flags, quoted for a shell, that make slipway with these arguments use the same cluster as the
// operator's call. A nil Call adds none.
type Call func(args []string) (flags []string)

// programs are the words with which a command in a remedy can begin.
const programs = "age-keygen|apt-get|cd|chmod|chown|crictl|dnf|du|find|firewall-cmd|for|hostnamectl|install|ip|journalctl|kill|" +
	"kubeadm|kubectl|make|mount|mv|nft|ps|rm|slipway|ss|ssh-keygen|sudo|sysctl|systemctl|systemd-cgtop|timedatectl"

var (
	quoted  = regexp.MustCompile("`[^`]+`")
	command = regexp.MustCompile(`^(` + programs + `) |^\w+=\$\(`) // or with an assignment
	edit    = regexp.MustCompile(`^[a-z_]+ [={]`)
)

// Parse returns message without its backquotes, and its actions. The commands of slipway are complete in both.
// Other text between backquotes stays as it is.
func (c Call) Parse(message string) (text string, a Actions) {
	add := func(list *[]string, action string) string {
		if !slices.Contains(*list, action) {
			*list = append(*list, action)
		}
		return action
	}
	text = quoted.ReplaceAllStringFunc(message, func(match string) string {
		// An error about the cluster file may have been wrapped already.
		switch action := strings.ReplaceAll(strings.Trim(match, "`"), "\n", " "); {
		case command.MatchString(action):
			return add(&a.Commands, c.complete(action))
		case strings.HasPrefix(action, "--"):
			return add(&a.Flags, action)
		case edit.MatchString(action):
			return add(&a.Edits, action)
		}
		return match
	})
	return text, a
}

// Text returns the text of [Call.Parse].
func (c Call) Text(message string) string {
	text, _ := c.Parse(message)
	return text
}

// complete adds the flags of c to each call of slipway in a pipeline.
func (c Call) complete(pipeline string) string {
	const pipe = " | "
	commands := strings.Split(pipeline, pipe)
	for i, line := range commands {
		words := strings.Split(line, " ")
		if c == nil || words[0] != "slipway" || len(words) < 2 {
			continue
		}
		at := len(words)
		if words[1] == "kubectl" || words[1] == "helm" { // the other arguments are those of that program
			at = 2
		}
		commands[i] = strings.Join(slices.Insert(words, at, c(words[1:at])...), " ")
	}
	return strings.Join(commands, pipe)
}
