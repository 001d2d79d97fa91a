package files

import (
	"path/filepath"
	"strings"
)

// SeedKubeletCertificate stores pair, a certificate and its key in PEM, where a kubelet finds it at its next start.
// current is the kubelet's symbolic link, such as kubelet-client-current.pem.
func SeedKubeletCertificate(current string, pair []byte) error {
	seed := strings.TrimSuffix(current, "current.pem") + "seed.pem"
	if err := ReplacePrivate(seed, pair); err != nil {
		return err
	}
	return ReplaceLink(current, filepath.Base(seed))
}
