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
)

// Manifest says what an archive is. Nothing in it is secret.
type Manifest struct {
	Format     int       `json:"format"`
	Taken      time.Time `json:"taken"`
	Cluster    Cluster   `json:"cluster"`
	Versions   Versions  `json:"versions"`
	Node       string    `json:"node"` // the machine whose member it came from
	Etcd       Etcd      `json:"etcd"`
	Snapshot   Snapshot  `json:"snapshot"`   // filled in by Create
	Recipients []string  `json:"recipients"` // whom the keys are sealed to; filled in by Create
	Sums       Sums      `json:"sums,omitzero"`
	Signer     []byte    `json:"signer,omitempty"` // public key that the archive is signed with, in PKIX form; filled in by Create
}

// Sums are those of the entries between the manifest and the snapshot, sha256 in hex; filled in by Create.
type Sums struct {
	Spec    string `json:"cluster.hcl"`
	Secrets string `json:"secrets.age"`
}

// Cluster is what the archive is of. ID is pki.Set's ClusterID.
type Cluster struct {
	Name string `json:"name"`
	ID   string `json:"id"`
}

// Versions are those that ran when it was taken.
type Versions struct {
	Kubernetes string `json:"kubernetes"` // 1.30.3
	Etcd       string `json:"etcd"`       // 3.6.16
	Slipway    string `json:"slipway"`
}

// Etcd is the member and what it held. IDs are in hex, as etcdctl prints them. Cluster is another one after each restore, also in a copy of
// the cluster.
type Etcd struct {
	Cluster string `json:"cluster"`
	Member  string `json:"member"`
	// Revision is the last one in the snapshot. HashKV is the member's own hash of all keys and values at that revision, which
	// depends on the revision that was compacted last: the restored database must give the same three.
	Revision        int64    `json:"revision"`
	CompactRevision int64    `json:"compactRevision"`
	HashKV          uint32   `json:"hashKV"`
	Members         []Member `json:"members"`
}

// Member is one of the members that there were.
type Member struct {
	ID      string `json:"id"`
	Name    string `json:"name"`
	Peer    string `json:"peer"`
	Client  string `json:"client,omitempty"`
	Learner bool   `json:"learner,omitempty"`
}

// Snapshot is the file that etcd gave, uncompressed, the sum at its end included.
type Snapshot struct {
	Size   int64  `json:"size"`
	SHA256 string `json:"sha256"`
}

func (m Manifest) encode() ([]byte, error) {
	b, err := json.MarshalIndent(m, "", "  ")
	return append(b, '\n'), err
}

// word is what names, IDs and versions are made of. They stand in the names of files, and in commands that people copy.
var word = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._+-]{0,252}$`)

// longestText is that of a recipient whose key withstands quantum computers, and some.
const longestText = 4096

// check is nil where whatever a restore goes by is there, and is what it is called.
func (m Manifest) check() error {
	var missing []error
	for name, there := range map[string]bool{
		"taken": !m.Taken.IsZero(), "cluster.name": m.Cluster.Name != "", "cluster.id": m.Cluster.ID != "", "node": m.Node != "",
		"versions.kubernetes": m.Versions.Kubernetes != "", "versions.etcd": m.Versions.Etcd != "", "etcd.revision": m.Etcd.Revision > 0,
		"etcd.members": len(m.Etcd.Members) > 0,
	} {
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
			missing = append(missing, fmt.Errorf("%s: %s is no name: expected letters, digits and . _ + -", manifestEntry, name))
		}
	}
	return errors.Join(missing...)
}

// printable refuses texts that would command a terminal or fill it, wherever in the manifest they stand.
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
			return fmt.Errorf("%s: a text before byte %d is too long, or holds control characters", manifestEntry, in.InputOffset())
		}
	}
}

// decodeManifest reads the format before all else: what another one means is not known here.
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
	if is.Format != Format && is.Format != unsignedFormat {
		return m, formatError(is.Format)
	}
	in := json.NewDecoder(bytes.NewReader(text))
	in.DisallowUnknownFields()
	if err := in.Decode(&m); err != nil {
		return m, fmt.Errorf("%s: %w", manifestEntry, err)
	}
	if signed := m.Signer != nil && m.Sums != (Sums{}); signed != (m.Format != unsignedFormat) {
		return m, fmt.Errorf("%s is of format %d, and says otherwise who signed what", manifestEntry, m.Format)
	}
	if m.Snapshot.Size < 1 || m.Snapshot.Size > mostSnapshot {
		return m, fmt.Errorf("%s says that the snapshot has %d bytes, expected 1 to %d", manifestEntry, m.Snapshot.Size, int64(mostSnapshot))
	}
	return m, m.check()
}
