package config

import (
	"bytes"

	"github.com/slipway/slipway/internal/config/hclfile"
)

// maxDeclaration limits the declaration and the list of addresses beside it, in bytes. The ConfigMap that has both holds
// 1024 KiB, and the rest is for its other keys.
const maxDeclaration = 1000 << 10

// proveStorable writes the declaration of c, and reads it as a restore does. Unless that gives the same declaration again,
// it records an error in r, which has read c.
func proveStorable(r *hclfile.Reader, c *Cluster, opts LoadOptions) {
	const unstorable, name = "Setting cannot be stored", "the declaration"
	text := Write(c)
	stored := hclfile.NewData(name, text, Schema())
	back := assemble(stored, name, LoadOptions{Minors: opts.Minors, Stored: true}.ofData())
	if size := len(text) + sizeOfAddresses(c); size > maxDeclaration {
		at := c.Places.Cluster
		if offset, length := longestLine(text); length > size/20 {
			at = r.Origin(stored, offset)
		}
		r.Errorf(at, "Declaration too large", "The cluster stores its settings in a ConfigMap, which has room for %d KiB, and with "+
			"%d nodes these have %d KiB. Shorten the longest settings, or set fewer labels in this file.",
			maxDeclaration>>10, len(c.Nodes), (size+1023)>>10)
		return
	}
	if diags := stored.Diagnostics(); diags.HasErrors() {
		r.Errorf(r.Origin(stored, hclfile.Subject(diags[0]).Start.Byte), unstorable,
			"The cluster and its backups store this setting, and could not read it again. %s: %s", diags[0].Summary, diags[0].Detail)
		return
	}
	if again := Write(back); !bytes.Equal(text, again) {
		r.Errorf(r.Origin(stored, firstDifference(text, again)), unstorable,
			"The cluster and its backups store this setting, and would read it as another value. Write it in a simpler form.")
	}
}

// sizeOfAddresses returns at least the size of the names and addresses in the settings of the CSR approver.
func sizeOfAddresses(c *Cluster) (size int) {
	const punctuation = len(`    "": "",` + "\n")
	for _, n := range c.Nodes {
		for _, a := range n.Addresses() {
			size += len(n.Name) + len(a.String()) + punctuation
		}
	}
	for _, name := range c.PKI.ExtraSANs {
		size += len(name) + punctuation
	}
	return size
}

// longestLine returns the offset of the middle of the longest line of text, and that line's length.
func longestLine(text []byte) (middle, length int) {
	start := 0
	for line := range bytes.Lines(text) {
		if len(line) > length {
			middle, length = start+len(line)/2, len(line)
		}
		start += len(line)
	}
	return middle, length
}

func firstDifference(a, b []byte) (offset int) {
	for offset < min(len(a), len(b)) && a[offset] == b[offset] {
		offset++
	}
	return offset
}
