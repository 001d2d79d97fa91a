package bmc

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"

	"github.com/stmcginnis/gofish/common"
)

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
