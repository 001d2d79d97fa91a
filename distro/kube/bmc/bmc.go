// Package bmc reads and switches a machine's power through its management controller, by Redfish.
// Both slipway and the cloud controller use it.
package bmc

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"path"
	"slices"
	"strings"
	"time"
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
	case On, Off:
		return Machine{system.PowerState, system.UUID}, nil
	case "PoweringOn", "PoweringOff", "Paused":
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
	case err != nil || system.PowerState == to: // many BMCs refuse what changes nothing
	case to == Off:
		err = b.reset(ctx, system, "ForceOff") // the other ways need the help of a machine that may hang
	default:
		err = b.reset(ctx, system, "On")
		if hasStatus(err, http.StatusBadRequest) && b.reset(ctx, system, "ForceOn") == nil { // some have only that
			err = nil
		}
	}
	return explain(err)
}

// computerSystem is the part of Redfish's resource that is needed.
type computerSystem struct {
	PowerState Power
	UUID       string
	Actions    struct {
		Reset struct{ Target string } `json:"#ComputerSystem.Reset"`
	}

	link, etag string
}

// find reads the one system that is meant.
func (b BMC) find(ctx context.Context) (s computerSystem, err error) {
	var all struct {
		Members []struct {
			Link string `json:"@odata.id"`
		}
		Next string `json:"Members@odata.nextLink"`
	}
	if _, err := b.get(ctx, systems, &all); err != nil {
		return s, err
	}
	var names []string
	for _, member := range all.Members {
		names = append(names, path.Base(member.Link))
	}
	more := all.Next != ""
	switch i := slices.Index(names, b.System); {
	case i >= 0:
		s.link = all.Members[i].Link
	case b.System != "" && more:
		s.link = systems + "/" + url.PathEscape(b.System)
	case b.System != "":
		return s, &Error{UnknownSystem, fmt.Sprintf("the BMC has no system %q; it has %.200q", b.System, strings.Join(names, ", "))}
	case len(names) != 1 || more:
		return s, &Error{UnknownSystem, fmt.Sprintf("the BMC manages the systems %.200q, expected exactly one", strings.Join(names, ", "))}
	default:
		s.link = all.Members[0].Link
	}
	s.etag, err = b.get(ctx, s.link, &s)
	return s, err
}

// reset runs the system's action. Some BMCs refuse an action with If-Match, and others one without it.
func (b BMC) reset(ctx context.Context, s computerSystem, resetType string) error {
	target := cmp.Or(s.Actions.Reset.Target, strings.TrimSuffix(s.link, "/")+"/Actions/ComputerSystem.Reset")
	body := fmt.Sprintf(`{"ResetType":%q}`, resetType)
	err := b.post(ctx, target, body, "")
	if s.etag != "" && hasStatus(err, http.StatusPreconditionFailed, http.StatusPreconditionRequired) {
		return b.post(ctx, target, body, s.etag)
	}
	return err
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
		return "check user and password_file in the node's bmc block; the user needs the role Operator, and the BMC must allow Basic authentication"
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

// explain makes err an *Error.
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
	if hasStatus(err, http.StatusUnauthorized, http.StatusForbidden) {
		return &Error{LoginRefused, err.Error()}
	}
	if e, ok := errors.AsType[*refusal](err); ok {
		return &Error{BadAnswer, e.Error()}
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
