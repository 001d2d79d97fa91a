package kubeadm

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/slipway/slipway/internal/config"
)

const metricsServerName = "metrics-server"

// addons decides whether CoreDNS and metrics-server become Slipway's. One that would lose a setting stays the user's.
func (r *reading) addons() {
	if d := r.deployment(metricsServerName); d != nil {
		const off = "metrics_server { enabled = false }"
		if r.cluster.NoMetricsServer = true; r.file().NoMetricsServer {
			r.tell("metrics-server stays as it is, and is yours to look after")
		} else if r.isAdoptable(d, metricsServerName, off) {
			r.lose("", metricsServerName, "keep it with "+off, "Slipway's takes the place of yours, with other settings")
		}
	}
	if r.given != nil && r.given.NoCoreDNS {
		r.tell("the cluster's DNS is not as kubeadm makes it. It stays as it is, and is yours to look after. " +
			"Without dns { enabled = false }, plan lists what Slipway's CoreDNS would change")
		return
	}
	before := len(r.findings)
	switch d := r.deployment(dnsName); {
	case d == nil:
		r.lose("", dnsName, keepDNS, "the cluster has no Deployment coredns, and would get Slipway's")
	case r.isAdoptable(d, "kube-dns", "dns { enabled = false }"):
		r.compareCorefile()
		r.comparePod("", dnsName, keepDNS, d.Spec.Template)
		if n := d.Spec.Replicas; n != nil && *n != 2 {
			r.lose("", "coredns.replicas", keepDNS, "there are %d, and Slipway chooses the number", *n)
		}
		if r.dnsAddress != r.cluster.Network.DNSAddress().String() {
			r.lose("", "coredns.service", keepDNS, "its Service is not kube-system/kube-dns at %s", r.cluster.Network.DNSAddress())
		}
	}
	if len(r.findings) > before {
		r.cluster.NoCoreDNS, r.cluster.Forwards = true, nil
	}
}

const keepDNS = "dns { enabled = false } leaves the cluster's DNS as it is"

// deployment returns the Deployment with that name, preferably of kube-system, or nil if there is none.
func (r *reading) deployment(name string) (found *appsv1.Deployment) {
	for i, d := range r.deployments {
		if d.Name == name && (d.Namespace == metav1.NamespaceSystem || found == nil && name != dnsName) {
			found = &r.deployments[i]
		}
	}
	return found
}

// isAdoptable reports whether Slipway's Deployment can take the place of d, and otherwise records a loss or a refusal.
// off is the block that leaves d alone.
func (r *reading) isAdoptable(d *appsv1.Deployment, app, off string) bool {
	s := d.Spec.Selector
	if d.Namespace == metav1.NamespaceSystem && s != nil && len(s.MatchExpressions) == 0 &&
		maps.Equal(s.MatchLabels, map[string]string{"k8s-app": app}) {
		return true
	}
	r.refuse("write "+off+", or uninstall it", "the Deployment %s/%s cannot become Slipway's, which is in kube-system "+
		"and chooses its pods by k8s-app=%s", d.Namespace, d.Name, app)
	return false
}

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
		if d.zone == "." && d.words[0] != "import" && !slices.ContainsFunc(is, func(o directive) bool { return o.name() == d.name() }) {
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
