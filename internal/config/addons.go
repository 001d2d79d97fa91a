package config

import (
	"github.com/zclconf/go-cty/cty"

	"github.com/slipway/slipway/internal/config/hclfile"
)

// isDisabled reports whether a block has enabled = false.
func isDisabled(s hclfile.Section) bool {
	enabled, ok := s.Bool("enabled")
	return ok && !enabled
}

// readAddons reads which default add-ons are turned off. The forward blocks must have been read.
func (d *draft) readAddons(top hclfile.Section) {
	d.NoCoreDNS, d.NoMetricsServer = isDisabled(top.Sub("dns")), isDisabled(top.Sub("metrics_server"))
	if d.NoCoreDNS && len(d.Forwards) > 0 {
		d.Errorf(top.Sub("dns").At("enabled"), "Forwarding without CoreDNS",
			"The forward blocks configure Slipway's CoreDNS, which this turns off. Remove them.")
	}
}

// disabled adds enabled = false if off is set.
func (w writer) disabled(off bool) {
	if off {
		w.body.SetAttributeValue("enabled", cty.False)
	}
}
