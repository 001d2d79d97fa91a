package node

import (
	"net/netip"
	"time"
)

// YieldRequest asks a machine to give up the control plane's virtual IP address, and not to take it for a time.
type YieldRequest struct {
	File    string        `json:"file"` // path of the file that keepalived's check reads
	Address netip.Addr    `json:"address"`
	For     time.Duration `json:"for"` // nanoseconds; 0 lets the machine take the address again
}
