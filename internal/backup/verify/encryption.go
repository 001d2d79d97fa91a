package verify

import (
	"fmt"

	"github.com/slipway/slipway/components"
	"github.com/slipway/slipway/internal/config/flagfile"
	"github.com/slipway/slipway/pki"
)

// EncryptionFor returns an EncryptionConfiguration that reads the archives of a cluster, including those from before
// its rotations. installed is the configuration that the cluster has for a file of the operator's, or nil.
func EncryptionFor(certs *pki.Set, installed []byte) ([]byte, error) {
	certs = certs.Clone()
	certs.SetReadsRetired(true)
	text, err := (&components.Input{Certs: certs}).EncryptionFile()
	if err != nil || installed == nil {
		return text, err
	}
	own, err := flagfile.ParseRules(text)
	if err != nil {
		return nil, err
	}
	rules, err := flagfile.ParseRules(installed)
	if err == nil {
		rules, err = rules.Merge(own, nil)
	}
	if err != nil {
		return nil, fmt.Errorf("the file for %s: %w", flagfile.Encryption, err)
	}
	return rules.Encode()
}

// encryptionOfFiles is [EncryptionFor] for the contents of pki.ArchivedPaths.
func encryptionOfFiles(certs *pki.Set, files map[string][]byte) ([]byte, error) {
	set, err := flagfile.Decode(files[pki.FlagFilesPath])
	if err != nil {
		return nil, fmt.Errorf("%s: %w", pki.FlagFilesPath, err)
	}
	return EncryptionFor(certs, set.Encryption)
}
