package access

import (
	"bytes"
	"cmp"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/slipway/slipway/internal/base/format"
)

// listFormat is the version of the list that this program reads and writes.
const listFormat = 1

// Keys are the private keys of the Kubernetes CAs, in PEM. They tie each copy of the list to one CA, so that a thief of
// an older key can add nothing to the list of a newer one.
type Keys struct {
	Newest   []byte // changes when a rotation begins
	Outgoing []byte // nil unless the CA is being rotated
}

// ErrOtherCA says that a copy of the list was not written with one of the given [Keys].
var ErrOtherCA = errors.New("the access list belongs to another CA, or was changed by hand")

type listFile struct {
	Format int `json:"format"`
	List
	MAC []byte `json:"mac,omitempty"` // the empty list needs none
}

func (l List) marshal() []byte {
	text, _ := json.Marshal(l) // never fails: all times are within the years 0 to 9999
	return text
}

// mac returns the HMAC-SHA256 of l under a CA's key, or nil for the empty list.
func (l List) mac(key []byte) []byte {
	text := l.marshal()
	if bytes.Equal(text, List{}.marshal()) {
		return nil
	}
	sum := hmac.New(sha256.New, append([]byte("slipway access list "), bytes.TrimSpace(key)...))
	sum.Write(text)
	return sum.Sum(nil)
}

// Encode returns the content of [ListPath] for the newest of keys. Equal lists give equal bytes.
func (l List) Encode(keys Keys) []byte {
	text, _ := json.MarshalIndent(listFile{listFormat, l, l.mac(keys.Newest)}, "", "  ") // never fails, as in marshal
	return append(text, '\n')
}

// Decode parses and checks the result of [List.Encode], and returns a list of the newest of keys. Empty text is the
// empty list. A list that passes cannot keep an API server from starting.
//
// A copy of the outgoing CA loses its grants, and its other entries are marked as inherited. For a copy of any other CA,
// the error is [ErrOtherCA].
func Decode(text []byte, keys Keys) (List, error) {
	if len(text) == 0 {
		return List{}, nil
	}
	if err := format.Check(text, "format", listFormat); err != nil {
		return List{}, fmt.Errorf("the access list %w: use the slipway that wrote it", err)
	}
	var file listFile
	if err := json.Unmarshal(text, &file); err != nil {
		return List{}, errors.New("the access list is damaged: expected JSON")
	}
	list := file.List
	switch {
	case hmac.Equal(file.MAC, list.mac(keys.Newest)):
	case keys.Outgoing != nil && hmac.Equal(file.MAC, list.mac(keys.Outgoing)):
		list = list.inherit()
	default:
		return List{}, ErrOtherCA
	}
	errs := []error{list.Admin.check()}
	for _, g := range list.Grants {
		errs = append(errs, g.check())
	}
	for _, d := range list.Denials {
		errs = append(errs, d.check())
	}
	if err := cmp.Or(errs...); err != nil {
		return List{}, fmt.Errorf("the access list is damaged: %w", err)
	}
	return List{}.Merge(list, time.Time{}), nil
}
