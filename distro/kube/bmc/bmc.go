// Package bmc reads and switches a machine's power through its management controller, by Redfish.
// Both slipway and the cloud controller use it.
package bmc

import (
	"context"
	"fmt"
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
