package relay

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/netip"
	"time"

	"github.com/slipway/slipway/internal/base/blob"
	"github.com/slipway/slipway/internal/node"
)

// stallTimeout is how long a sender may take for one chunk.
const stallTimeout = 3 * time.Second

// FetchRequest asks a machine to download blobs from another machine's relay server.
type FetchRequest struct {
	Keys  Keys           `json:"keys"`
	From  netip.AddrPort `json:"from"`
	Blobs []node.Blob    `json:"blobs"`
}

// Fetch downloads the blobs in o over TLS and stores them in into. It fails if a blob has the wrong digest, or the
// transfer stalls.
func Fetch(ctx context.Context, o FetchRequest, into blob.Store) error {
	config, err := o.Keys.config()
	if err != nil {
		return err
	}
	conn, err := (&tls.Dialer{NetDialer: &net.Dialer{Timeout: stallTimeout}, Config: config}).DialContext(ctx, "tcp",
		o.From.String())
	if err != nil {
		return err
	}
	defer conn.Close()
	list, err := json.Marshal(o.Blobs) // no line end: if the server left that unread, its close would reset the connection
	if err != nil {
		return err
	}
	if _, err := conn.Write(list); err != nil {
		return err
	}
	for _, b := range o.Blobs {
		if err := into.Put(b.Digest, io.LimitReader(&paced{conn: conn}, b.Size)); err != nil {
			return err
		}
	}
	return nil
}

// paced fails if a chunk takes too long: a byte now and then is no sign of life.
type paced struct {
	conn net.Conn
	left int // of this chunk
}

func (p *paced) Read(b []byte) (int, error) {
	if p.left <= 0 {
		p.left = chunk
		if err := p.conn.SetReadDeadline(time.Now().Add(stallTimeout)); err != nil {
			return 0, err
		}
	}
	n, err := p.conn.Read(b)
	p.left -= n
	return n, err
}

// FetchBinaryScript returns a bash script that downloads the slipway binary from the server at from, for a machine that
// has no slipway yet. The script reads [Keys.Token] from stdin and prints at most size bytes. bash has no connect
// timeout, so a child process tries first.
func FetchBinaryScript(from netip.AddrPort, size int64) string {
	return fmt.Sprintf(`at=/dev/tcp/%s/%d; timeout %[3]d bash -c ": <$at" || { echo "no connection to %[1]s port %[2]d" >&2; exit 1; }
exec 3<>$at; cat >&3
for ((n = %[4]d; n > 0; n -= %[5]d)); do timeout %[3]d dd bs=$((n < %[5]d ? n : %[5]d)) count=1 iflag=fullblock status=none <&3; done`,
		from.Addr().WithZone(""), from.Port(), stallTimeout/time.Second, size, 4*chunk)
}
