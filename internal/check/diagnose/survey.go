package diagnose

import (
	"net/netip"
	"strings"

	"github.com/slipway/slipway/internal/backup/recoveryplan"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/remedy"
	"github.com/slipway/slipway/internal/check"
	"github.com/slipway/slipway/internal/check/backups"
	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/statedir"
)

// Survey is what was seen with the cluster's declaration and keys, beside the tables of [Evidence.Status].
type Survey struct {
	Declared Declared
	Remedies remedy.Table
	Nodes    []DeclaredNode
	Removed  string // the node that the command runs on, if the cluster no longer declares it
	Away     []Absence
	Errors   []Error // why something could not be read

	// What commands refuse with, because of an operation that has not ended.
	Restore, Recovery *Error
	Unfinished        []Error // the others
	// Unwritable is why no command can save anything in the state directory.
	Unwritable *Error

	Version statedir.VersionChange // of a cluster with a file
	Upgrade *Upgrade               // of a cluster that was made by hand; nil if none is unfinished

	Etcd    []check.Problem   // those of slipway etcd status
	Planes  recoveryplan.View // what the planners of a recovery and a restore go by; zero while all is well
	Backups *backups.Seen     // nil if they are off, or no control plane has answered

	// These need the API.
	APIs         []kube.APIService
	Failed       []FailedTest
	Connectivity []check.Problem   // those of the tests with which an apply ends
	UnsentPings  map[string]string // by node, why it could not test the MTU
	NoNetwork    *Error            // the user has yet to bring a pod network
	MetalLB      []string          // why each of its workloads is not available
	TiedPods     []kube.LocalVolumePod
	StaleSummary *Error // why the admission policies may not know the current Nodes
	UnreadCharts *Error
}

// Declared is what a cluster should have. The zero value asks for nothing.
type Declared struct {
	SharedAddress netip.Addr // which keepalived holds
	Cloud         config.Cloud
	OtherNetwork  bool // the pod network is the user's
	Proxy         bool // kube-proxy
	Policies      bool // the enforcer of NetworkPolicies
	Volumes       bool // the provisioner of local volumes
	Overhead      int  // bytes that the pod network adds to a packet
}

// DeclaredNode is a node of the declaration, with the facts of its machine.
type DeclaredNode struct {
	Name       string
	Role       config.Role
	Kubernetes string
	Addresses  []netip.Addr
	IsBalancer bool
	HasBMC     bool
	VolumesDir string
	Routers    []netip.AddrPort // with which it should have a BGP session
	Facts      node.Facts       // zero if they were not gathered
	Error      *Error           // why they could not be
}

// Absence is the mark of a machine that is out for maintenance, or stopped with its cluster.
type Absence struct {
	Node    string
	State   string // since when and for whom, as it follows "is"
	Manual  bool   // no command brings it back by itself
	Stopped bool
	End     string // the command that brings it back
}

// Upgrade is an unfinished upgrade by hand.
type Upgrade struct{ Description, To, Etcd string }

// Error is an error as plain data.
type Error struct{ Message, Remedy string }

// ErrorOf returns the message and the remedy of err, or nil if err is nil.
func ErrorOf(err error) *Error {
	if err == nil {
		return nil
	}
	return &Error{err.Error(), exit.Remedy(err)}
}

// finding returns e as a failure of p. If its message has the form "summary: detail", the detail becomes the evidence. A
// prefix of up to three words, as in "list nodes: timeout", is no summary.
func (e Error) finding(p part) *finding {
	summary, detail, _ := strings.Cut(e.Message, ": ")
	if strings.Count(summary, " ") <= 2 {
		summary, detail = e.Message, ""
	}
	return failure(p, "%s", summary).seen(detail).fix("%s", e.Remedy)
}

// Test is a request that must work through every API server.
type Test struct {
	Kind    TestKind
	Subject string        // the name of the node, webhook, definition or APIService that is tested
	Webhook *kube.Webhook `json:",omitempty"` // for a [WebhookTest]
}

// TestKind says what a [Test] tries.
type TestKind string

// The values of [TestKind].
const (
	WriteTest      TestKind = "write"
	AdmissionTest  TestKind = "admission" // of a new pod
	TokenTest      TestKind = "token"     // of a service account
	SecretTest     TestKind = "secret"
	ServerNameTest TestKind = "server name" // the certificate has that of the endpoint
	FrontProxyTest TestKind = "front proxy" // an aggregated API accepts the server
	KubeletTest    TestKind = "kubelet"
	WebhookTest    TestKind = "webhook"    // the server of an admission webhook answers
	ConversionTest TestKind = "conversion" // so does that of a conversion webhook
)

// FailedTest is a [Test] that has failed twice.
type FailedTest struct {
	Test
	Error   Error
	Through []string // the control planes at which it has failed; none if it has passed nowhere
}
