package kubeadm

import (
	"cmp"
	"slices"
	"strings"

	"github.com/slipway/slipway/internal/config"
)

// directive is a line of a Corefile with the lines of its block.
type directive struct {
	zone  string // the head of the server block, without the usual port
	words []string
	block []string // sorted
}

// parseCorefile returns the plugins of a Corefile. A line outside of all server blocks has the zone "".
func parseCorefile(text string) (out []directive) {
	zone, depth := "", 0
	for line := range strings.Lines(text) {
		line, _, _ = strings.Cut(line, "#")
		words := strings.Fields(line)
		if len(words) == 0 {
			continue
		}
		opens := words[len(words)-1] == "{"
		if opens {
			words = words[:len(words)-1]
		}
		switch {
		case slices.Equal(words, []string{"}"}):
			if depth = max(0, depth-1); depth == 0 {
				zone = ""
			}
		case depth == 0 && opens:
			zone = strings.TrimSuffix(strings.Join(words, " "), ":53")
		case depth > 1 && len(out) > 0:
			out[len(out)-1].block = append(out[len(out)-1].block, strings.Join(words, " "))
		case len(words) > 0:
			out = append(out, directive{zone: zone, words: words})
		}
		if opens {
			depth++
		}
	}
	for _, d := range out {
		slices.Sort(d.block)
	}
	return out
}

// compareCorefile declares the servers to which CoreDNS forwards, and reports each plugin in which its Corefile differs
// from the one that Slipway would write.
func (r *reading) compareCorefile() {
	is := parseCorefile(r.corefile)
	for _, d := range is {
		if len(d.words) < 3 || d.words[0] != "forward" || d.words[1] != "." && d.zone != "." {
			continue
		}
		f := config.Forward{Domain: d.zone, Servers: d.words[2:]}
		if d.zone == "." {
			f.Domain = d.words[1]
		}
		f.Domain = cmp.Or(strings.TrimSuffix(f.Domain, "."), ".")
		// A server with TLS would be asked in plain text: such an address is not valid in the file.
		if more := append(slices.Clone(r.cluster.Forwards), f); r.isValid(func(c *config.Cluster) { c.Forwards = more }) {
			r.cluster.Forwards = more
		}
	}
	in := r.target()
	if in == nil {
		return
	}
	text, err := in.Corefile()
	if err != nil {
		r.refuse("report this as a bug of Slipway", "CoreDNS's Corefile cannot be compared: %v", err)
		return
	}
	will := parseCorefile(string(text))
	for _, d := range is {
		if !slices.ContainsFunc(will, d.isKeptBy) {
			r.lose("", d.name(), keepDNS, "the Corefile has it, and Slipway's has none or another")
		}
	}
	for _, d := range will {
		if d.zone == "." && !slices.ContainsFunc(is, func(o directive) bool { return o.name() == d.name() }) {
			r.lose("", d.name(), keepDNS, "it was removed from the Corefile, and Slipway's has it")
		}
	}
}

// isKeptBy reports whether other does all that d does. It may have more options: kubeadm has added some over time.
func (d directive) isKeptBy(other directive) bool {
	if d.zone == "." && len(d.words) > 2 && d.words[0] == "forward" && d.words[1] != "." { // the same as a server block
		d.zone, d.words = d.words[1], slices.Concat([]string{"forward", "."}, d.words[2:])
	}
	if slices.Contains(other.block, "pods insecure") && !slices.Contains(d.block, "pods insecure") {
		return false // kubeadm has always written it, so the owner has removed it
	}
	return strings.TrimSuffix(d.zone, ".") == strings.TrimSuffix(other.zone, ".") && slices.Equal(d.words, other.words) &&
		!slices.ContainsFunc(d.block, func(line string) bool { return !slices.Contains(other.block, line) })
}

func (d directive) name() string {
	if d.zone == "." || d.zone == "" {
		return "coredns." + d.words[0]
	}
	return "coredns." + d.zone + "." + d.words[0]
}
