package config

import (
	"github.com/slipway/slipway/internal/bundle/release"
	"github.com/slipway/slipway/internal/config/hclfile"
)

func readTrustedBundles(s hclfile.Section) (names []string) {
	entries, _ := s.List("trusted_bundles")
	for _, e := range entries {
		if err := release.CheckTrustName(e.Value); err != nil {
			s.Errorf(e.At, "Bad entry in trusted_bundles", "%s. slipway bundle inspect shows both.", err)
			continue
		}
		names = append(names, e.Value)
	}
	return names
}
