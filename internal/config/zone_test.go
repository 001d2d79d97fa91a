package config

import "testing"

// netip takes any text after the % of an IPv6 address for its zone.
func TestZonesCarryNoText(t *testing.T) {
	const address = `fd00::1%a\"\nb`
	noProxy := func(text string) string {
		return "proxy {\n https_proxy = \"http://proxy:3128\"\n no_proxy = [\"" + text + "\"]\n}"
	}
	load(t, source(t, withTwoNodes(noProxy("fe80::1%eth0"))), LoadOptions{NoSSH: true})
	for block, want := range map[string]string{
		noProxy(address):                                                   "Bad exception",
		`pki { extra_sans = ["fd00::1%eth0"] }`:                            "cannot hold the zone",
		`registry "[` + address + `]:5000" {}`:                             "Bad registry",
		`registry "docker.io" { mirrors = ["https://[fd00::1%25a%20b]"] }`: "Bad mirror",
	} {
		refused(t, source(t, withTwoNodes(block)), LoadOptions{NoSSH: true}, want)
	}
}
