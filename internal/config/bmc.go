package config

import (
	"crypto/sha256"
	"encoding/hex"
	"net/url"
	"slices"
	"strings"

	"github.com/slipway/slipway/internal/config/hclfile"
)

// BMC is the bmc block of a node: how to reach the machine's baseboard management controller. [Write] omits it, because
// every node can read the stored declaration.
type BMC struct {
	Address      string // host, with a port unless that is 443
	User         string
	PasswordFile string // absolute
	CA           string // absolute path; "" for none
	Fingerprint  string // "sha256:" and lower-case digits; "" for none
	System       string // ID of the Redfish system; "" if the BMC manages only one
	Fence        bool   // the cluster may power the machine off when it stops responding
}

// HasBMCs reports whether any node has a bmc block.
func (c *Cluster) HasBMCs() bool {
	return slices.ContainsFunc(c.Nodes, func(n Node) bool { return n.BMC != nil })
}

func (d *draft) readBMC(s hclfile.Section, role Role) *BMC {
	if s.Block == nil {
		return nil
	}
	b := &BMC{Address: bmcAddress(s), Fingerprint: fingerprint(s)}
	var ok bool
	if b.User, ok = s.Text("user"); ok && (b.User == "" || strings.Contains(b.User, ":") || !hclfile.Printable(b.User)) {
		d.Errorf(s.At("user"), "Bad user", "Expected the name of an account in the BMC, without a colon.")
	}
	b.PasswordFile, _ = s.Secret("password_file", "password file", d.opts.ifNeeded(checkPassword))
	b.CA, _ = s.File("ca", "certificate", d.opts.ifNeeded(certificateFile))
	if b.CA != "" && b.Fingerprint != "" {
		d.Errorf(s.At("fingerprint"), "Both ca and fingerprint", "The BMC's certificate is verified by one of them. Remove the other.")
	}
	if b.System, ok = s.Text("system"); ok && (strings.Trim(b.System, ".") == "" || url.PathEscape(b.System) != b.System) {
		d.Errorf(s.At("system"), "Bad system", "%q is no system: expected the last part of the system's path, such as System.Embedded.1. Without this attribute, `slipway node power status` lists the systems.", b.System)
	}
	switch b.Fence, _ = s.Bool("fence"); {
	case b.Fence && (role == ControlPlane || role == LoadBalancer):
		d.Errorf(s.At("fence"), "Only workers are fenced", "The cluster never switches a %s node off. Remove fence.", role)
	case b.Fence && d.Cloud != OwnCloud:
		d.Errorf(s.At("fence"), "Nothing would fence", "Slipway's cloud controller fences machines, and the cloud block turns it off. Remove fence, or that block.")
	}
	for _, other := range d.Nodes {
		o := other.BMC
		isSameBMC := o != nil && b.Address != "" && o.Address == b.Address
		if isSameBMC && (o.System == b.System || o.System == "" || b.System == "") {
			d.Errorf(s.At("address"), "One BMC for two nodes", "%s has this BMC, too. Correct the address. If the BMC manages several machines, give each node its own system.", other.Name)
			break
		}
	}
	return b
}

func bmcAddress(s hclfile.Section) string {
	text, ok := s.Text("address")
	address := strings.TrimSuffix(strings.TrimSuffix(strings.TrimPrefix(strings.ToLower(text), "https://"), "/"), ":443")
	if ok && !validHostPort(address) {
		s.Errorf(s.At("address"), "Bad BMC address", "%q is no address: expected a host, with a port unless it is 443, such as 10.0.1.21 or "+
			"[fd00::21]:8443. Slipway always uses HTTPS.", text[strings.LastIndex(text, "@")+1:]) // without a login
		return ""
	}
	return address
}

// fingerprint also takes the form that browsers and openssl show: AB:CD:….
func fingerprint(s hclfile.Section) string {
	text, ok := s.Text("fingerprint")
	if !ok {
		return ""
	}
	digits := strings.ReplaceAll(strings.TrimPrefix(strings.ToLower(text), "sha256:"), ":", "")
	if sum, err := hex.DecodeString(digits); err != nil || len(sum) != sha256.Size {
		s.Errorf(s.At("fingerprint"), "Bad fingerprint", "%q is no fingerprint: expected sha256: and 64 hexadecimal digits. Without this attribute, `slipway node power status` shows the BMC's fingerprint.", text)
		return ""
	}
	return "sha256:" + digits
}
