package certificates

import (
	"time"

	"github.com/slipway/slipway/internal/node"
)

// RenewalTime returns the time from which c is renewed. It is zero for a certificate that nobody renews.
func RenewalTime(c node.Certificate) time.Time {
	switch c.RenewedBy {
	case "":
		return time.Time{}
	case node.RenewedByKubelet:
		// It picks a time between 70 and 90 percent of the lifetime: k8s.io/client-go/util/certificate.
		return c.NotAfter.Add(-lifetime(c) / 10 * 3)
	}
	return c.NotAfter.Add(-lifetime(c) / 3)
}

// overdueTime returns the time by which the renewal of c must have happened. It leaves room for control planes to wait
// for each other.
func overdueTime(c node.Certificate) time.Time {
	if c.RenewedBy == node.RenewedByKubelet {
		return c.NotAfter.Add(-lifetime(c) / 15)
	}
	return c.NotAfter.Add(-lifetime(c) / 5)
}

func lifetime(c node.Certificate) time.Duration { return c.NotAfter.Sub(c.NotBefore) }
