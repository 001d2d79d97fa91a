package archive

import (
	"bytes"
	"crypto/sha256"
	"os"
	"strings"
	"testing"
)

// Only its keys tie the parts of an unsigned archive together. It cannot pass for a signed one.
func TestChangedUnsignedArchive(t *testing.T) {
	const dir = "../../migrate/testdata/backup/"
	original, err := os.ReadFile(dir + "a5a858c1.slipway")
	if err != nil {
		t.Fatal(err)
	}
	identities, err := ReadIdentities(dir + "identity")
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct{ old, new, want string }{
		{`"revision": 4000`, `"revision": 4001`, "is of another backup than the rest"},
		{`"format": 1`, `"format": 2`, "where signature belongs"},
		{"\n  \"node\": \"cp\",\n  \"etcd\": {\n    \"cluster\": \"c1\",\n", `"node":"cp","signer":"AAAA","etcd":{`, "has fields that format 1 does not have"},
	} {
		body := bytes.Replace(original[:len(original)-TrailerSize], []byte(c.old), []byte(c.new+strings.Repeat(" ", len(c.old)-len(c.new))), 1)
		sum := sha256.Sum256(body)
		changed := append(body, trailer(sum[:])...)
		a, err := read("it", bytes.NewReader(changed), int64(len(changed)))
		if err == nil {
			_, err = a.Unlock(identities...)
		}
		if err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("with %s: got %v, want %q", c.new, err, c.want)
		}
	}
}
