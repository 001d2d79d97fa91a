// Package bmc reads and switches a machine's power through its management controller, by Redfish.
// Both slipway and the cloud controller use it.
package bmc

import (
	"context"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/stmcginnis/gofish"
	"github.com/stmcginnis/gofish/common"
	"github.com/stmcginnis/gofish/redfish"
)

// BMC is the way to the management controller of one machine.
type BMC struct {
	Address     string `json:"address"` // host, or host and port
	User        string `json:"user"`
	Password    string `json:"password"`
	CA          string `json:"ca,omitempty"`          // PEM
	Fingerprint string `json:"fingerprint,omitempty"` // of its certificate, instead of CA
	System      string `json:"system,omitempty"`      // needed if it manages several
	Fence       bool   `json:"fence,omitempty"`       // the cluster may switch the machine off
}

// Power is a machine's power state. Only Off means that nothing runs.
type Power string

const (
	On       Power = "On"
	Off      Power = "Off"
	Changing Power = "Changing" // on its way up or down, or paused
)

// Machine is what a BMC says of its machine.
type Machine struct {
	Power Power
	UUID  string // "" if it does not say
}

const (
	// timeout is for all requests of one call. BMCs are small computers, and some take seconds for each.
	timeout = 20 * time.Second
	systems = "/redfish/v1/Systems"
)

// Read asks for the machine's state. The error is an *Error.
func (b BMC) Read(ctx context.Context) (Machine, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	system, err := b.find(ctx)
	if err != nil {
		return Machine{}, explain(err)
	}
	switch system.PowerState {
	case redfish.OnPowerState, redfish.OffPowerState:
		return Machine{Power(system.PowerState), system.UUID}, nil
	case redfish.PoweringOnPowerState, redfish.PoweringOffPowerState, redfish.PausedPowerState:
		return Machine{Changing, system.UUID}, nil
	}
	return Machine{}, &Error{BadAnswer, fmt.Sprintf("the BMC reports the power state %.40q, expected On or Off", system.PowerState)}
}

// Switch tells the BMC to switch the machine On, or to cut its power. It does not wait for that. Idempotent. The error is an *Error.
func (b BMC) Switch(ctx context.Context, to Power) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	system, err := b.find(ctx)
	switch {
	case err != nil || Power(system.PowerState) == to: // many BMCs refuse what changes nothing
	case to == Off:
		err = system.Reset(redfish.ForceOffResetType)
	default:
		err = system.Reset(redfish.OnResetType)
	}
	return explain(err)
}

// find reads the one system that is meant.
func (b BMC) find(ctx context.Context) (_ *redfish.ComputerSystem, err error) {
	defer func() {
		if cause := recover(); cause != nil { // gofish panics on some answers, such as null
			err = fmt.Errorf("%v", cause)
		}
	}()
	// Without a session: a BMC has few, and one that a killed program leaves would stay.
	client, err := gofish.ConnectContext(ctx, gofish.ClientConfig{
		Endpoint: "https://" + b.Address, Username: b.User, Password: b.Password, BasicAuth: true, HTTPClient: b.client(),
	})
	if err != nil {
		return nil, err
	}
	all, err := common.GetCollection(client, systems)
	if err != nil {
		return nil, err
	}
	var names []string
	for _, link := range all.ItemLinks {
		names = append(names, path.Base(link))
	}
	more := all.MembersNextLink != ""
	switch i := slices.Index(names, b.System); {
	case i >= 0:
		return redfish.GetComputerSystem(client, all.ItemLinks[i])
	case b.System != "" && more:
		return redfish.GetComputerSystem(client, systems+"/"+b.System)
	case b.System != "":
		return nil, &Error{UnknownSystem, fmt.Sprintf("the BMC has no system %q; it has %.200q", b.System, strings.Join(names, ", "))}
	case len(names) != 1 || more:
		return nil, &Error{UnknownSystem, fmt.Sprintf("the BMC manages the systems %.200q, expected exactly one", strings.Join(names, ", "))}
	}
	return redfish.GetComputerSystem(client, all.ItemLinks[0])
}

const maxAnswer = 1 << 20

// client talks to this BMC alone, without a proxy. It trusts only b's CA or fingerprint.
func (b BMC) client() *http.Client {
	config := &tls.Config{RootCAs: x509.NewCertPool(), MinVersion: tls.VersionTLS12}
	config.RootCAs.AppendCertsFromPEM([]byte(b.CA))
	if b.Fingerprint != "" {
		// Certificates from the factory name no address, so the usual check cannot pass. This one replaces it.
		config.InsecureSkipVerify = true
		config.VerifyConnection = func(s tls.ConnectionState) error {
			if Fingerprint(s.PeerCertificates[0]) != b.Fingerprint {
				return &tls.CertificateVerificationError{UnverifiedCertificates: s.PeerCertificates, Err: errors.New("it is not the declared one")}
			}
			return nil
		}
	}
	return &http.Client{Transport: confined{b.Address, &http.Transport{
		DialContext: (&net.Dialer{Timeout: 5 * time.Second}).DialContext, TLSClientConfig: config, TLSHandshakeTimeout: timeout,
		DisableKeepAlives: true, MaxResponseHeaderBytes: maxAnswer,
	}}}
}

// Fingerprint identifies a certificate: "sha256:" and 64 hexadecimal digits.
func Fingerprint(c *x509.Certificate) string { return fmt.Sprintf("sha256:%x", sha256.Sum256(c.Raw)) }

// confined keeps links and redirects from leading the password elsewhere, and bounds answers.
type confined struct {
	address string
	next    http.RoundTripper
}

func (c confined) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.URL.Scheme != "https" || r.URL.Host != c.address {
		return nil, &Error{BadAnswer, "the BMC refers to another address"}
	}
	answer, err := c.next.RoundTrip(r)
	if err == nil {
		answer.Body = http.MaxBytesReader(nil, answer.Body, maxAnswer)
	}
	return answer, err
}

// Condition is set by the cloud controller on each Node with a BMC. If it is True, its reason is a Reason. If it is False, its reason is a Power.
const Condition = "BMCUnavailable"

// Reason says why a BMC is of no use.
type Reason string

const (
	Unreachable        Reason = "Unreachable"
	UnknownCertificate Reason = "UnknownCertificate"
	LoginRefused       Reason = "LoginRefused"
	UnknownSystem      Reason = "UnknownSystem"
	WrongMachine       Reason = "WrongMachine"
	BadAnswer          Reason = "BadAnswer"
)

// Remedy says what to do.
func (r Reason) Remedy() string {
	switch r {
	case Unreachable:
		return "check address in the node's bmc block, and the route to the BMC"
	case UnknownCertificate:
		return "compare the fingerprint with that on the BMC's own console, then set fingerprint or ca in the node's bmc block"
	case LoginRefused:
		return "check user and password_file in the node's bmc block; the user needs the role Operator"
	case UnknownSystem:
		return "name the machine's system in the node's bmc block: system = \"…\""
	case WrongMachine:
		return "check address and system in the node's bmc block"
	}
	return "check that Redfish is turned on in the BMC, or restart the BMC"
}

// Error means that nothing is known of the machine.
type Error struct {
	Reason Reason
	What   string // one short line
}

func (e *Error) Error() string { return e.What }

// Remedy says what to do.
func (e *Error) Remedy() string { return e.Reason.Remedy() }

// explain makes err an *Error. It leaves out the body of a refusal, which may repeat the login.
func explain(err error) error {
	if err == nil {
		return nil
	}
	if e, ok := errors.AsType[*Error](err); ok {
		return e
	}
	if e, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		return &Error{UnknownCertificate, fmt.Sprintf("the BMC's certificate %s is not trusted: %.200q", Fingerprint(e.UnverifiedCertificates[0]), e.Err)}
	}
	if e, ok := errors.AsType[*common.Error](err); ok {
		if code := e.HTTPReturnedStatusCode; code == http.StatusUnauthorized || code == http.StatusForbidden {
			return &Error{LoginRefused, "the BMC refuses the user or the password"}
		}
		return &Error{BadAnswer, fmt.Sprintf("the BMC answers with HTTP status %d", e.HTTPReturnedStatusCode)}
	}
	if e, ok := errors.AsType[*net.OpError](err); ok {
		return &Error{Unreachable, "the BMC cannot be reached: " + e.Err.Error()}
	}
	if errors.Is(err, context.DeadlineExceeded) {
		return &Error{Unreachable, "the BMC does not answer in time"}
	}
	if e, ok := errors.AsType[*url.Error](err); ok {
		err = e.Err
	}
	return &Error{BadAnswer, fmt.Sprintf("the BMC's answer cannot be used: %.200q", err)}
}
