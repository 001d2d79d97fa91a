package keys

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/slipway/slipway/bootstrap/reach"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/sanitize"
	"github.com/slipway/slipway/internal/base/secret"
	"github.com/slipway/slipway/internal/base/textfile"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/pki"
)

// CompanyChain returns the certificates of the CA that c names, or nil if it names none.
func CompanyChain(c *config.Cluster) (pki.CompanyChain, error) {
	if c.PKI.Company.Key == "" {
		return nil, nil
	}
	chain, err := pki.ParseCompanyChain([]byte(c.PKI.Company.Certificates))
	return chain, blameCompanyCA(c, err)
}

// CompanyCA reads the key of the CA that c names, and checks that this CA can serve the cluster. It is zero if c names none.
func CompanyCA(c *config.Cluster) (pki.KeyPair, error) {
	chain, err := CompanyChain(c)
	if chain == nil {
		return pki.KeyPair{}, err
	}
	key, err := secret.Read(c.PKI.Company.Key)
	if err == nil {
		key, err = textfile.Decode(key)
	}
	if err != nil {
		return pki.KeyPair{}, exit.Errorf(exit.Input, "the CA's key, %s: %w", c.PKI.Company.Key, err).
			WithRemedy("a new cluster and a rotation need the key of " + chain.Name() + ", in a file with mode 0600")
	}
	ca, err := chain.WithKey(key, c, time.Now())
	if errors.Is(err, pki.ErrCompanyKey) {
		return ca, fmt.Errorf("%s: %w", c.PKI.Company.Key, err)
	}
	return ca, blameCompanyCA(c, err)
}

// blameCompanyCA gives err, which may be nil, the place at which c names its CA.
func blameCompanyCA(c *config.Cluster, err error) error {
	if err == nil {
		return nil
	}
	place := "--ca-certificate"
	if at := c.PKI.Company.At; at.Filename != "" {
		place = fmt.Sprintf("%s line %d: ca_certificate", at.Filename, at.Start.Line)
	}
	return exit.Errorf(exit.Input, "%s: %v", place, err).WithRemedy(exit.Remedy(err))
}

// ReviewCA compares the cluster's Kubernetes CA with the cluster file, and returns warnings. It refuses a new cluster if an
// earlier plan has made its keys with another CA. handsOut says that the run gives the CA to control planes for the first time.
func ReviewCA(via *reach.Reach, handsOut bool) (warnings []string, _ error) {
	c, own := via.Cluster, via.Certs
	chain, err := CompanyChain(c)
	if err != nil {
		return nil, err
	}
	isOther := chain != nil && own.CAStatuses()[chain.Hash()] != pki.CACurrent
	isDropped := chain == nil && slices.Contains(own.Intermediates(pki.Keys()), pki.KubernetesCA)
	switch {
	case (isOther || isDropped) && via.View().IsNew() && !via.Dir.State().HasServed():
		return nil, exit.New(exit.Input, "an earlier run has made the cluster's keys, with another CA than the one that is asked for now",
			fmt.Sprintf("no control plane has them yet, so move them away: `mv %s %[1]s.old`", sanitize.ShellWord(c.StateDir)))
	case isOther && own.CAStatuses()[chain.Hash()] == pki.CAUnknown:
		warnings = append(warnings, "The file names the CA "+chain.Name()+", and the cluster has another. "+
			"An apply does not change that: `slipway certs rotate kubernetes-ca` does")
	case isOther:
		warnings = append(warnings, "The file names the CA "+chain.Name()+", which a rotation has replaced")
	case chain != nil && chain.Renews(own):
		warnings = append(warnings, "The file has a later certificate of the CA than the cluster. `slipway certs extend` installs it")
	}
	if names := own.RefusedNames(c, time.Now()); len(names) > 0 {
		warnings = append(warnings, "Clients that trust only the company's root will refuse API servers, because the CA's name constraints exclude "+
			sanitize.Line(strings.Join(names, ", "))+". Choose other names, or rotate to a CA that permits these")
	}
	if handsOut {
		warnings = append(warnings, own.NewestChain().Warnings(c.PKI.Lifetime, time.Now())...)
	}
	return warnings, nil
}

// Renewal returns the certificates for [pki.Set.Extend]: signed, or else those of the CA that c names, if they
// suffice for own.
func Renewal(c *config.Cluster, own *pki.Set, signed []byte) []byte {
	if chain, _ := CompanyChain(c); signed == nil && chain != nil && chain.Suffices(own, time.Now()) { // a plan reports a broken one
		return []byte(c.PKI.Company.Certificates)
	}
	return signed
}
