package issued

import (
	"errors"
	"fmt"
	"maps"
	"strings"
	"time"
)

const (
	// ReservationMap is the ConfigMap in kube-system with the names of the workers that have their first certificate, and
	// no Node yet. Nodes and tokens cannot write it.
	ReservationMap = "slipway-reserved"
	// AddressAnnotation, on a request for a first certificate, is the address of the machine that asks. It tells a second
	// attempt from a second machine. It proves nothing.
	AddressAnnotation = "slipway.dev/address"
	// FirstLifetime is how long the certificate lasts that a token gives. Only a node that is registered can renew it.
	FirstLifetime = time.Hour
)

// ErrReserved matches the error of [Reserve].
var ErrReserved = errors.New("another machine is joining under this name")

// Reserve enters name for holder into data, the data of [ReservationMap], until a first certificate from now has ended.
// It returns [ErrReserved] if another holder has the name. It drops the entries that have ended or are unreadable.
func Reserve(data map[string]string, name, holder string, now time.Time) error {
	maps.DeleteFunc(data, func(_, entry string) bool {
		end, _, _ := strings.Cut(entry, " ")
		until, err := time.Parse(time.RFC3339, end)
		return err != nil || until.Before(now)
	})
	if end, other, reserved := strings.Cut(data[name], " "); reserved && other != holder {
		return fmt.Errorf("%w: it is reserved for %s until %s", ErrReserved, other, end)
	}
	// With whole minutes, several approvers compute the same entry, and only the first writes it.
	data[name] = now.Add(FirstLifetime+time.Minute).Truncate(time.Minute).UTC().Format(time.RFC3339) + " " + holder
	return nil
}
