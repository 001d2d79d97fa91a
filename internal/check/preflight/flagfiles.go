package preflight

import (
	"fmt"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/config/flagfile"
)

// checkFlagFiles refuses admission plugins that lack the configuration without which an API server does not start. It
// warns of static tokens.
func checkFlagFiles(c *config.Cluster) (found []FlagFinding) {
	const enable = "enable-admission-plugins"
	files := c.Files[layout.APIServer]
	admission, declared := files[flagfile.Admission]
	isUnknown := declared && admission.File.Content == nil // only the control planes have it
	if plugin := flagfile.Unconfigured(c.Flags[layout.APIServer][enable], admission.File.Content); plugin != "" &&
		!isUnknown {
		found = append(found, FlagFinding{Objection: config.Objection{
			At: c.Places.Flags[layout.APIServer][enable], Summary: "Admission plugin without configuration",
			Detail: fmt.Sprintf("An API server does not start with %s unless an AdmissionConfiguration has settings for it. "+
				`Name such a file in this block: files = { %s = "admission.yaml" }`, plugin, flagfile.Admission),
		}})
	}
	if f, ok := files[flagfile.Tokens]; ok {
		found = append(found, FlagFinding{Warning: true, Objection: config.Objection{
			At: f.At, Detail: "the tokens of token-auth-file never expire, and the CIS benchmark forbids them",
		}})
	}
	return found
}
