package spec

import (
	"github.com/slipway/slipway/internal/hclfile"
	"github.com/slipway/slipway/internal/release"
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
