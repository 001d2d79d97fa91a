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
	patterns       []string // every word of the Host and Match lines
	perHost        bool     // settings may depend on a name in other ways than by patterns
	namesLocalUser bool     // a User line has the operator's own login name
}

var readingLine = regexp.MustCompile(`(?m)^debug1: Reading configuration data (.*?)\r?$`)

// readOutline reads the files that ssh -v has named in log. They include those of all Include lines.
func readOutline(log, localUser string) *outline {
	o := &outline{}
	files := readingLine.FindAllStringSubmatch(log, -1)
	o.perHost = len(files) == 0 // another ssh may log in other words
	for _, file := range files {
		text, err := os.ReadFile(file[1])
		o.perHost = o.perHost || err != nil
		for line := range strings.Lines(strings.ToLower(string(text))) {
			o.addLine(line, strings.ToLower(localUser))
		}
	}
	slices.Sort(o.patterns)
	o.patterns = slices.Compact(o.patterns)
	return o
}

func (o *outline) addLine(line, localUser string) {
	words := strings.FieldsFunc(line, func(r rune) bool { return strings.ContainsRune(" \t\r\n=,!\"'", r) })
	if len(words) < 2 {
		return
	}
	switch words[0] {
	case "host", "match":
		o.patterns = append(o.patterns, words[1:]...)
		o.perHost = o.perHost || words[0] == "match" && slices.Contains(words, "exec")
	case "canonicalizehostname":
		o.perHost = o.perHost || words[1] != "no"
	case "user":
		o.namesLocalUser = o.namesLocalUser || words[1] == localUser
	case "hostname": // the answer for this name would look as if it had no HostName
		o.patterns = append(o.patterns, words[1])
	}
	expanded := []string{"user", "hostname", "include", "userknownhostsfile", "identityagent"} // by ssh -G
	o.perHost = o.perHost || slices.Contains(expanded, words[0]) && strings.Contains(line, "%")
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
