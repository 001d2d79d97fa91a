// Package flagfile reads and checks the files that flags of the control plane name, such as the configuration of
// admission or encryption. Their contents may be secret: no error of this package quotes a value.
package flagfile

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	utiljson "k8s.io/apimachinery/pkg/util/json"
	"sigs.k8s.io/yaml"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/base/secret"
	"github.com/slipway/slipway/internal/base/textfile"
	"github.com/slipway/slipway/internal/config/hclfile"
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

// maxParts limits the files that one file refers to. It also ends a circle of references.
const maxParts = 32

// clusterCertificate matches the paths of the cluster's own certificates and keys that a file may refer to.
var clusterCertificate = regexp.MustCompile(`^` + layout.PKI +
	`/((etcd/|front-proxy-)?ca\.crt|(apiserver(-kubelet-client|-etcd-client)?|front-proxy-client)\.(crt|key))$`)

// Read reads and checks the operator's file for the flag of program, and the files that it refers to. A relative
// reference starts at the referring file's directory. An absolute one stands for the file of the same base name in that
// directory, unless it names one of the cluster's own certificates. name may be "env:NAME", whose text can refer to
// no other file.
func Read(program, flag, name string) (File, error) {
	return ReadWith(program, flag, name, func(part string) ([]byte, error) {
		switch {
		case !secret.IsEnv(name):
			return textfile.Read(part, hclfile.MaxFile)
		case part != name:
			return nil, errors.New("a text from the environment can refer to no file, so embed its content")
		}
		return secret.Read(name)
	})
}

// ReadWith is like [Read], but gets the content of each file from readFile.
func ReadWith(program, flag, name string, readFile func(name string) ([]byte, error)) (File, error) {
	r := reader{program: program, flag: flag, readFile: readFile}
	content, err := readFile(name)
	if err != nil {
		return File{}, errors.New(hclfile.Reason(err))
	}
	if formats(program)[flag].kind != "" {
		if content, err = r.resolve(content, filepath.Dir(name)); err != nil {
			return File{}, err
		}
	}
	f := File{Content: content, Parts: r.parts}
	return f, f.Check(program, flag)
}

// Parse returns a YAML document as an unstructured object. An error tells only the line.
func Parse(content []byte) (doc map[string]any, err error) {
	text, err := yaml.YAMLToJSONStrict(content)
	if err != nil {
		return nil, errors.New(strings.TrimSpace("it is not valid YAML " + regexp.MustCompile(`line \d+`).FindString(err.Error())))
	}
	if utiljson.Unmarshal(text, &doc) != nil || doc == nil {
		return nil, errors.New("it is not a YAML map")
	}
	return doc, nil
}

// reader collects the parts of one flag's file.
type reader struct {
	program, flag string
	readFile      func(name string) ([]byte, error)
	parts         [][]byte
	count         int // of the files that were read
}

// resolve returns the YAML document content, which lies in dir, with its references replaced by those to parts.
func (r *reader) resolve(content []byte, dir string) ([]byte, error) {
	doc, err := Parse(content)
	if err != nil {
		return nil, err
	}
	follow := func(object map[string]any, key, value string) error { return r.follow(object, key, value, dir) }
	if err := walk(doc, follow); err != nil {
		return nil, err
	}
	return yaml.Marshal(doc)
}

// follow reads the file that object[key] names, if that field is a reference. It changes object.
func (r *reader) follow(object map[string]any, key, value, dir string) error {
	isPlugin := key == "path" && r.flag == Admission && object["name"] != nil
	isKubeconfig := key == "kubeConfigFile"
	isPlain := slices.Contains([]string{
		"certificate-authority", "client-certificate", "client-key", "tokenFile", // kubeconfigs
		"caBundle", "clientCert", "clientKey", // the egress selector
		"caFile", "certFile", "keyFile", // the scheduler's extenders
	}, key)
	if value == "" || !isPlugin && !isKubeconfig && !isPlain ||
		isPlain && r.program == layout.APIServer && clusterCertificate.MatchString(value) {
		return nil
	}
	if r.count++; r.count > maxParts {
		return fmt.Errorf("it refers to more than %d files", maxParts)
	}
	name := filepath.Join(dir, value)
	if path.IsAbs(value) {
		name = filepath.Join(dir, path.Base(value))
	}
	content, err := r.readFile(name)
	if err != nil {
		return fmt.Errorf("%s names a file that is expected at %s: %s", key, name, hclfile.Reason(err))
	}
	if !isPlain {
		content, err = r.resolve(content, filepath.Dir(name))
	}
	if err == nil && isKubeconfig {
		err = checkKubeconfig(content)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	if isPlugin {
		delete(object, key)
		if object["configuration"] == nil { // it wins over path in the API server, too
			object["configuration"], err = Parse(content)
		}
		return err
	}
	object[key] = PartPath(r.program, r.flag, len(r.parts))
	r.parts = append(r.parts, content)
	return nil
}

// walk calls visit for each field of value, at any depth, that is a string. The order is always the same. It does not
// descend into fields that visit adds.
func walk(value any, visit func(object map[string]any, key, value string) error) (err error) {
	switch v := value.(type) {
	case map[string]any:
		for _, key := range slices.Sorted(maps.Keys(v)) {
			if text, ok := v[key].(string); ok {
				err = visit(v, key, text)
			} else {
				err = walk(v[key], visit)
			}
			if err != nil {
				return err
			}
		}
	case []any:
		for _, item := range v {
			if err := walk(item, visit); err != nil {
				return err
			}
		}
	}
	return nil
}

// SocketDirs returns the directories of the Unix sockets that f names, such as that of a KMS plugin. The program's
// container must mount them. It returns an error for a directory that holds more than sockets.
func (f File) SocketDirs(program, flag string) (dirs []string, err error) {
	if kind := formats(program)[flag].kind; kind != "EncryptionConfiguration" && kind != "EgressSelectorConfiguration" {
		return nil, nil
	}
	doc, err := Parse(f.Content)
	if err != nil {
		return nil, err
	}
	err = walk(doc, func(_ map[string]any, key, value string) error {
		socket := strings.TrimPrefix(value, "unix://")
		isAbstract := strings.HasPrefix(strings.TrimPrefix(socket, "/"), "@")
		if key != "endpoint" && key != "udsName" || isAbstract {
			return nil
		}
		if dir := path.Dir(socket); path.Clean(socket) == socket && volumePath.MatchString(dir) &&
			socketDir.MatchString(dir) && !runtimeDir.MatchString(dir) {
			dirs = append(dirs, dir)
			return nil
		}
		return fmt.Errorf("%s must name a socket in a directory of its own, with a short path in lower case such as /run/kms/plugin.sock, "+
			"because the API server mounts that directory", key)
	})
	return dirs, err
}

var (
	volumePath = regexp.MustCompile(`^[a-z0-9/._-]{1,62}[a-z0-9]$`) // the name of the pod's volume is made from it
	socketDir  = regexp.MustCompile(`^(/tmp|/opt|/(tmp|opt|srv|run|var/run|var/lib|etc/kubernetes|etc/srv)/.+|/var/kms[^/]*)$`)
	runtimeDir = regexp.MustCompile(`/(containerd|kubelet|etcd|slipway[^/]*|systemd|pki|manifests|files|cloud|secrets)(/|$)`)
)
