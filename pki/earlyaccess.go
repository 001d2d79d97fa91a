package pki

import (
	"encoding/json"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/migrate"
	"github.com/slipway/slipway/pki/access"
)

// SignEarlyAccess gives an access list from before lists had a MAC that of keys. It returns any other text unchanged.
// keys must be those that were stored beside the list: only then has its writer had them.
func SignEarlyAccess(text []byte, keys access.Keys) []byte {
	var list access.List
	migrated, isEarly := migrate.AccessList(text)
	if !isEarly || json.Unmarshal(migrated, &list) != nil {
		return text
	}
	return list.Encode(keys)
}

// accessListIn returns the access list among the files of one control plane or backup.
func accessListIn(files map[string][]byte) []byte {
	keys, err := AccessKeysOf(files[KeyringPath], files[layout.PKI+"/ca.key"])
	if err != nil { // a damaged keyring vouches for nothing
		return files[access.ListPath]
	}
	return SignEarlyAccess(files[access.ListPath], keys)
}
