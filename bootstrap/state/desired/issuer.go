package desired

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/slipway/slipway/bootstrap/reach"
	"github.com/slipway/slipway/components"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/pki"
)

// chooseIssuer sets in.InterimIssuer while an API server would refuse tokens of the file's issuer. It refuses a file that
// would end the tokens of the present one. A command by hand changes no issuer.
func chooseIssuer(via *reach.Reach, in *components.Input, installed []installedFiles) error {
	c := via.Cluster
	for _, i := range installed {
		if len(i.issuers) == 0 || in.ByHand {
			continue
		}
		if signer := i.issuers[0]; !slices.Contains(c.AcceptedIssuers(), signer) {
			var former []string
			for _, issuer := range append(slices.Clone(c.FormerIssuers), signer) {
				former = append(former, strconv.Quote(issuer))
			}
			return c.Refuse(config.Objection{At: c.Places.Issuer, Summary: "Tokens would end", Detail: fmt.Sprintf(
				"The tokens of pods name the issuer %q, which the file lacks. Keep it as service_account_issuer. "+
					"Or, to change the issuer, add this to the cluster block: former_issuers = [%s]", signer, strings.Join(former, ", "))})
		}
		if len(c.ControlPlanes()) > 1 && !slices.Contains(i.issuers, c.ServiceAccountIssuer()) {
			in.InterimIssuer = i.issuers[0]
		}
	}
	return nil
}

// IssuerWarnings returns a warning if the file names an issuer whose tokens a cloud cannot verify.
func IssuerWarnings(c *config.Cluster, keys *pki.Set) []string {
	if c.Issuer != "" && !strings.HasPrefix(c.Issuer, "https://") {
		return []string{"service_account_issuer does not begin with https://, so nobody outside the cluster can verify its tokens"}
	}
	if c.Issuer == "" || keys.SignsTokensWithRSA() {
		return nil
	}
	return []string{"The key of service accounts is not RSA, so Azure cannot verify their tokens. `slipway certs rotate service-account` makes one that is"}
}
