// Package flagfile reads and checks the files that flags of the control plane name, such as the configuration of
// admission or encryption. Their contents may be secret: no error of this package quotes a value.
package flagfile

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"

	"github.com/slipway/slipway/internal/base/layout"
)

// The flags whose files Slipway merges with its own settings, or that need more than a path.
const (
	Admission            = "admission-control-config-file"
	AuditWebhook         = "audit-webhook-config-file"
	Authentication       = "authentication-config"
	Authorization        = "authorization-config"
	AuthorizationPolicy  = "authorization-policy-file"
	AuthorizationWebhook = "authorization-webhook-config-file"
	Encryption           = "encryption-provider-config"
	Scheduler            = "config"
	SNI                  = "tls-sni-cert-key"
	Tokens               = "token-auth-file"
)

// format says what a flag's file must hold.
type format struct {
	kind  string                     // of a YAML document; "" for any other content
	check func(content []byte) error // may be nil
}

// formats returns the flags of program that take a file.
func formats(program string) map[string]format {
	kubeconfig := format{"Config", checkKubeconfig}
	switch program {
	case layout.APIServer:
		return map[string]format{
			Admission:            {"AdmissionConfiguration", checkAdmission},
			AuditWebhook:         kubeconfig,
			Authentication:       {"AuthenticationConfiguration", checkAuthentication},
			Authorization:        {"AuthorizationConfiguration", checkAuthorization},
			AuthorizationPolicy:  {},
			AuthorizationWebhook: kubeconfig,
			Encryption:           {"EncryptionConfiguration", checkEncryption},
			SNI:                  {"", checkSNI},
			Tokens:               {"", checkTokens},

			"allow-metric-labels-manifest":             {},
			"authentication-token-webhook-config-file": kubeconfig,
			"egress-selector-config-file":              {"EgressSelectorConfiguration", checkEgress},
			"tracing-config-file":                      {"TracingConfiguration", checkTracing},
		}
	case layout.ControllerManager:
		return map[string]format{
			"allow-metric-labels-manifest": {}, "cloud-config": {},
			"leader-migration-config":                    {kind: "LeaderMigrationConfiguration"},
			"pv-recycler-pod-template-filepath-hostpath": {}, "pv-recycler-pod-template-filepath-nfs": {},
		}
	case layout.Scheduler:
		return map[string]format{
			Scheduler: {"KubeSchedulerConfiguration", checkScheduler}, "allow-metric-labels-manifest": {},
		}
	case "etcd":
		return map[string]format{"client-crl-file": {"", checkCRL}, "peer-crl-file": {"", checkCRL}}
	}
	return nil
}

// Flags returns the sorted names of the flags of program that can be given a file.
func Flags(program string) []string { return slices.Sorted(maps.Keys(formats(program))) }

// Dir returns the directory of the files of program on a control plane.
func Dir(program string) string { return layout.FlagFiles + "/" + program }

// Path returns the path of the flag's file on a control plane.
func Path(program, flag string) string { return Dir(program) + "/" + flag }

// PartPath returns the path of [File.Parts][i] on a control plane.
func PartPath(program, flag string, i int) string {
	return Path(program, flag) + "." + strconv.Itoa(i+1)
}

// File is the content of a flag's file, before Slipway merges it with its own settings.
type File struct {
	Content []byte   `json:"content"`
	Parts   [][]byte `json:"parts,omitempty"` // the files that Content refers to, which it names by [PartPath]
}

// Check returns an error if the flag of program takes no file, if the program would refuse f, or if f would end one of
// the cluster's protections.
func (f File) Check(program, flag string) error {
	format, ok := formats(program)[flag]
	switch {
	case !ok:
		return fmt.Errorf("%s takes no file for that flag", program)
	case len(f.Content) == 0:
		return errors.New("it is empty")
	}
	if format.kind != "" {
		doc, err := Parse(f.Content)
		if err != nil {
			return err
		}
		isKubeconfig := format.kind == "Config" // it needs no kind and no apiVersion
		if !isKubeconfig && (doc["kind"] != format.kind || doc["apiVersion"] == nil) {
			return fmt.Errorf("expected an apiVersion, and kind: %s", format.kind)
		}
		if _, err := f.SocketDirs(program, flag); err != nil {
			return err
		}
	}
	if format.check == nil {
		return nil
	}
	return format.check(f.Content)
}

// Set holds the files of all flags. Each control plane stores it as JSON, and archives store it encrypted.
type Set struct {
	Files map[string]map[string]File `json:"files"` // by program and flag
	// Encryption is the EncryptionConfiguration that the API servers run with, or nil without a file for [Encryption].
	// It has all keys that the cluster has ever used.
	Encryption []byte `json:"encryption,omitempty"`
}

// Add sets the file of a flag.
func (s *Set) Add(program, flag string, f File) {
	if s.Files == nil {
		s.Files = map[string]map[string]File{}
	}
	if s.Files[program] == nil {
		s.Files[program] = map[string]File{}
	}
	s.Files[program][flag] = f
}

// Decode parses a [Set] in JSON. Empty text is an empty Set. Decode does not check the files.
func Decode(text []byte) (s Set, err error) {
	if len(text) > 0 && json.Unmarshal(text, &s) != nil {
		return Set{}, errors.New("it does not hold files of flags as Slipway writes them")
	}
	return s, nil
}
