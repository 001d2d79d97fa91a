package sshconfig

import (
	"net/netip"
	"os"
	"regexp"
	"slices"
	"strings"
)

// outline is what the text of the configuration files shows about which hosts can get different settings. It evaluates
// nothing, and errs towards asking ssh.
type outline struct {
	patterns  []string // every word of the Host and Match lines
	perHost   bool     // settings may depend on a name in other ways than by patterns
	reparsed  bool     // ssh reads the files again, and then compares Host lines with HostName
	localUser []block  // those with a User line that has the operator's own login name
}

var readingLine = regexp.MustCompile(`(?m)^debug1: Reading configuration data (.*?)\r?$`)

// readOutline reads the files that ssh -v has named in log. They include those of all Include lines.
func readOutline(log, localUser string) *outline {
	o := &outline{reparsed: strings.Contains(log, "re-parsing configuration")}
	files := readingLine.FindAllStringSubmatch(log, -1)
	o.perHost = len(files) == 0 // another ssh may log in other words
	for _, file := range files {
		text, err := os.ReadFile(file[1])
		o.perHost = o.perHost || err != nil
		var current block
		for line := range strings.Lines(strings.ToLower(string(text))) {
			o.addLine(line, &current, strings.ToLower(localUser))
		}
	}
	slices.Sort(o.patterns)
	o.patterns = slices.Compact(o.patterns)
	return o
}

func (o *outline) addLine(line string, current *block, localUser string) {
	words := strings.FieldsFunc(line, func(r rune) bool { return strings.ContainsRune(" \t\r\n=,!\"'", r) })
	if len(words) < 2 {
		return
	}
	switch words[0] {
	case "host", "match":
		*current = parseBlock(line)
		o.patterns = append(o.patterns, words[1:]...)
		o.perHost = o.perHost || words[0] == "match" && slices.Contains(words, "exec")
	case "canonicalizehostname":
		o.perHost = o.perHost || words[1] != "no"
	case "user":
		if words[1] == localUser {
			o.localUser = append(o.localUser, *current)
		}
	case "hostname": // the answer for this name would look as if it had no HostName
		o.patterns = append(o.patterns, words[1])
	}
	expanded := []string{"user", "hostname", "include", "userknownhostsfile", "identityagent"} // by ssh -G
	o.perHost = o.perHost || slices.Contains(expanded, words[0]) && strings.Contains(line, "%")
}

// namesLocalUser reports whether a User line with the operator's own login name may apply to name, whose HostName is
// hostName.
func (o *outline) namesLocalUser(name, hostName string) bool {
	return slices.ContainsFunc(o.localUser, func(b block) bool {
		return (matchList(b.names, name) || o.reparsed && matchList(b.names, hostName)) && matchList(b.hostNames, hostName)
	})
}

// block holds the patterns by which a Host or Match line selects hosts. A nil list selects all.
type block struct{ names, hostNames []string }

// parseBlock parses a Host or Match line in lower case. It takes criteria other than host names as met.
func parseBlock(line string) (b block) {
	line, _, _ = strings.Cut(line, " #")
	words := strings.FieldsFunc(line, func(r rune) bool { return strings.ContainsRune(" \t\r\n=\"'", r) })
	for i := 0; i < len(words)-1; i++ {
		switch {
		case words[0] == "host":
			return block{names: words[1:]}
		case words[i] == "originalhost":
			b.names = strings.Split(words[i+1], ",")
		case words[i] == "host":
			b.hostNames = strings.Split(words[i+1], ",")
		}
	}
	return b
}

// matchList reports whether name matches one of patterns, and none that is negated. A nil list matches every name.
func matchList(patterns []string, name string) bool {
	matched := patterns == nil
	for _, p := range patterns {
		if p, negated := strings.CutPrefix(p, "!"); Match(p, strings.ToLower(name)) {
			if negated {
				return false
			}
			matched = true
		}
	}
	return matched
}

var plainName = regexp.MustCompile(`^[a-z][a-z0-9_.-]*$`)

// class returns a key that is the same for names that get the same settings.
func (o *outline) class(name string) string {
	// ssh rewrites other names, such as "Node" to "node" and "1" to "0.0.0.1".
	address, err := netip.ParseAddr(name)
	if o.perHost || !plainName.MatchString(name) && (err != nil || address.String() != name || address.Is4In6()) {
		return "=" + name
	}
	var matched []string
	for _, p := range o.patterns {
		if Match(p, name) {
			matched = append(matched, p)
		}
	}
	return strings.Join(matched, " ")
}

// Match reports whether name matches an OpenSSH pattern, in which * stands for any text and ? for one character.
func Match(pattern, name string) bool {
	p, n, star, resume := 0, 0, -1, 0
	for n < len(name) {
		switch {
		case p < len(pattern) && pattern[p] == '*':
			star, resume = p, n
			p++
		case p < len(pattern) && (pattern[p] == '?' || pattern[p] == name[n]):
			p, n = p+1, n+1
		case star >= 0:
			resume++
			p, n = star+1, resume
		default:
			return false
		}
	}
	return strings.Trim(pattern[p:], "*") == ""
}
