package archive

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"regexp"
	"strings"
	"time"
	"unicode"

	"github.com/slipway/slipway/internal/migrate"
)

// Manifest describes an archive: when and where it was taken, and the checksums of its entries. It holds no secrets.
// That of a locked archive has only the fields of [Manifest.public].
type Manifest struct {
	Format     int       `json:"format"`
	Taken      time.Time `json:"taken"`
	Cluster    Cluster   `json:"cluster"`
	Versions   Versions  `json:"versions"`
	Node       string    `json:"node,omitempty"` // the machine whose etcd member gave the snapshot
	Etcd       Etcd      `json:"etcd"`
	Snapshot   Snapshot  `json:"snapshot"`   // filled in by Create
	Recipients []string  `json:"recipients"` // who can decrypt it; filled in by Create
	Sums       Sums      `json:"sums,omitzero"`
	Keyring    Keyring   `json:"keyring,omitzero"`
	Signer     []byte    `json:"signer,omitempty"` // public signing key in PKIX form, if it is signed; filled in by Create
}

// Keyring says which keys a cluster had when an archive was taken. It is zero until a CA is extended or a key is rotated.
type Keyring struct {
	Serial int `json:"serial"` // pki.Set.Serial
	// EncryptionKeys has the names of the keys that the API servers could read Secrets with. They wrote with the first.
	EncryptionKeys []string `json:"encryptionKeys,omitempty"`
}

// Sums holds the SHA-256 checksums, in hex, of an archive's entries as they are stored. No two signed archives have the same.
type Sums struct {
	Spec          string `json:"cluster.hcl,omitempty"` // only in format 2
	EncryptedSpec string `json:"cluster.hcl.age,omitempty"`
	Secrets       string `json:"secrets.age"`
	Snapshot      string `json:"snapshot.db.zst.age,omitempty"`
}

// Cluster identifies the cluster that an archive was taken from. ID is the result of pki.Set.ClusterID.
type Cluster struct {
	Name string `json:"name"`
	ID   string `json:"id"`
}

// Versions holds the versions that were running when an archive was taken.
type Versions struct {
	Kubernetes string `json:"kubernetes"`     // 1.30.3
	Etcd       string `json:"etcd,omitempty"` // 3.6.16
	Slipway    string `json:"slipway,omitempty"`
}

// Etcd describes the etcd member that gave the snapshot, and its data. IDs are in hex, as etcdctl prints them. The
// cluster ID changes with every restore.
type Etcd struct {
	Cluster string `json:"cluster"`
	Member  string `json:"member,omitempty"`
	// Revision is the snapshot's last revision. HashKV is the member's hash of all keys and values at that revision,
	// and depends on CompactRevision. A restored database must have the same three values.
	Revision        int64    `json:"revision"`
	CompactRevision int64    `json:"compactRevision,omitempty"`
	HashKV          uint32   `json:"hashKV,omitempty"`
	Members         []Member `json:"members,omitempty"`
}

// Member is an etcd member at the time of the backup. Peer and Client are its URLs.
type Member struct {
	ID      string `json:"id"`
	Name    string `json:"name"`
	Peer    string `json:"peer"`
	Client  string `json:"client,omitempty"`
	Learner bool   `json:"learner,omitempty"`
}

// Snapshot holds the size in bytes and the checksum of the uncompressed etcd snapshot, including etcd's trailing hash.
type Snapshot struct {
	Size   int64  `json:"size"`
	SHA256 string `json:"sha256,omitempty"`
}

// IsSigned reports whether the archive has a signature. Nothing proves who made one without.
func (m Manifest) IsSigned() bool { return m.Format != migrate.UnsignedBackup }

// IsEncrypted reports whether the archive is encrypted whole. Earlier formats encrypt only the cluster's keys.
func (m Manifest) IsEncrypted() bool { return m.Format > migrate.ClearBackup }

// public returns the part of m that stands in clear: what is needed to list, choose and prune archives, to refuse one that
// is too large, and to find its key. It names no machine, and has no hash of any plaintext.
func (m Manifest) public() Manifest {
	return Manifest{
		Format: m.Format, Taken: m.Taken, Cluster: m.Cluster, Versions: Versions{Kubernetes: m.Versions.Kubernetes},
		Etcd: Etcd{Cluster: m.Etcd.Cluster, Revision: m.Etcd.Revision}, Snapshot: Snapshot{Size: m.Snapshot.Size},
		Recipients: m.Recipients, Sums: m.Sums, Keyring: Keyring{Serial: m.Keyring.Serial}, Signer: m.Signer,
	}
}

func (m Manifest) encode() ([]byte, error) {
	b, err := json.MarshalIndent(m, "", "  ")
	return append(b, '\n'), err
}

// word matches valid names, IDs and versions. These appear in file names and in commands that users copy.
var word = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._+-]{0,252}$`)

// longestWord is the length of the longest [word].
const longestWord = 253

// longestText limits each string in a manifest. It leaves room for a post-quantum recipient.
const longestText = 4096

// check returns an error if a field that a restore needs is missing or malformed.
func (m Manifest) check() error {
	var missing []error
	needed := map[string]bool{
		"taken": !m.Taken.IsZero(), "cluster.name": m.Cluster.Name != "", "cluster.id": m.Cluster.ID != "",
		"versions.kubernetes": m.Versions.Kubernetes != "", "etcd.revision": m.Etcd.Revision > 0,
	}
	if !m.IsEncrypted() { // since then, an archive can be made from the files of a member that does not run
		needed["node"], needed["versions.etcd"], needed["etcd.members"] = m.Node != "", m.Versions.Etcd != "", len(m.Etcd.Members) > 0
	}
	for name, there := range needed {
		if !there {
			missing = append(missing, fmt.Errorf("%s says no %s", manifestEntry, name))
		}
	}
	words := map[string]string{
		"cluster.name": m.Cluster.Name, "cluster.id": m.Cluster.ID, "node": m.Node, "versions.kubernetes": m.Versions.Kubernetes, "versions.etcd": m.Versions.Etcd,
	}
	for i, member := range m.Etcd.Members {
		words[fmt.Sprintf("etcd.members[%d].name", i)] = member.Name // "" of one that has not started yet
	}
	for name, text := range words {
		if text != "" && !word.MatchString(text) {
			missing = append(missing,
				fmt.Errorf("%s: %s is no name: expected letters, digits and . _ + -", manifestEntry, name))
		}
	}
	return errors.Join(missing...)
}

// printable rejects a manifest with a string that is too long or has control characters.
func printable(text []byte) error {
	in := json.NewDecoder(bytes.NewReader(text))
	for {
		token, err := in.Token()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return fmt.Errorf("%s: %w", manifestEntry, err)
		}
		s, ok := token.(string)
		if ok && (len(s) > longestText || strings.ContainsFunc(s, func(r rune) bool { return !unicode.IsPrint(r) })) {
			return fmt.Errorf("%s: a text before byte %d is too long, or holds control characters",
				manifestEntry, in.InputOffset())
		}
	}
}

// decodeManifest parses and validates a manifest. It checks the format first, because other formats may have other
// fields.
func decodeManifest(text []byte) (m Manifest, err error) {
	var is struct {
		Format int `json:"format"`
	}
	if err := printable(text); err != nil {
		return m, err
	}
	if err := json.Unmarshal(text, &is); err != nil {
		return m, fmt.Errorf("%s: %w", manifestEntry, err)
	}
	if is.Format < migrate.UnsignedBackup || is.Format > FormatVersion {
		return m, formatError(is.Format)
	}
	in := json.NewDecoder(bytes.NewReader(text))
	in.DisallowUnknownFields()
	if err := in.Decode(&m); err != nil {
		return m, fmt.Errorf("%s: %w", manifestEntry, err)
	}
	claimsKeys := m.Signer != nil || m.Sums != (Sums{}) || m.Keyring.Serial != 0 || m.Keyring.EncryptionKeys != nil
	if !m.IsSigned() && claimsKeys {
		return m, fmt.Errorf("%s has fields that format %d does not have", manifestEntry, m.Format)
	}
	if m.Snapshot.Size < 1 || m.Snapshot.Size > maxSnapshot {
		return m, fmt.Errorf("%s says that the snapshot has %d bytes, expected 1 to %d",
			manifestEntry, m.Snapshot.Size, int64(maxSnapshot))
	}
	return m, m.check()
}
