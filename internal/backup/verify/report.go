package verify

import (
	"fmt"

	"github.com/slipway/slipway/internal/backup/archive"
)

// Report is the result of a verification that found no fault. [Report.Unverified] lists the checks that were skipped.
type Report struct {
	Path          string           `json:"path"`
	Complete      bool             `json:"proven"`          // no check was skipped
	Restored      bool             `json:"restored"`        // the data was restored and read back
	UsedLocalKeys bool             `json:"given,omitempty"` // Options.Keys decrypted the Secrets
	Unverified    []string         `json:"open,omitempty"`  // skipped checks, with reasons
	Notes         []string         `json:"notes,omitempty"` // remarks that do not affect the result
	Bytes         int64            `json:"bytes"`           // of the file
	Age           float64          `json:"ageSeconds"`
	Seconds       float64          `json:"seconds"`
	Steps         []Step           `json:"steps"`
	Keys          int              `json:"keys"`    // number of Kubernetes keys in etcd
	Objects       int              `json:"objects"` // number of objects read through the API
	Secrets       *SecretStats     `json:"secrets,omitempty"`
	Resources     []ResourceCount  `json:"resources,omitempty"`
	Manifest      archive.Manifest `json:"manifest"`
}

// Summary returns a short phrase that says which data was verified, or "" if the data was not restored.
func (r *Report) Summary() string {
	switch {
	case !r.Restored:
		return ""
	case r.Secrets == nil:
		return "its data, without Secrets"
	case r.UsedLocalKeys:
		return fmt.Sprintf("its data and every Secret (%d), with this machine's key", r.Secrets.Objects)
	}
	return fmt.Sprintf("its data and every Secret (%d), with its own key", r.Secrets.Objects)
}

// Step is one completed step of a verification, with its result and duration.
type Step struct {
	What    string  `json:"what"`
	Found   string  `json:"found"`
	Seconds float64 `json:"seconds"`
}

// ResourceCount is the number of objects of one resource that were read.
type ResourceCount struct {
	Resource string `json:"resource"` // deployments.apps
	Objects  int    `json:"objects"`
}

// SecretStats counts the Secrets that were read and decrypted.
type SecretStats struct {
	Objects int `json:"objects"`
	Sealed  int `json:"sealed"` // values in etcd that are encrypted
	Values  int `json:"values"` // entries in the data of all Secrets
	Bytes   int `json:"bytes"`
}
