package pki

import (
	"bytes"
	"os"
	"strings"
	"testing"

	"filippo.io/age"
)

// backupOf returns a file that is encrypted to the backup key of s.
func backupOf(t *testing.T, s *Set, postQuantum bool) []byte {
	t.Helper()
	text, err := s.BackupRecipient(postQuantum)
	must(t, err)
	recipients, err := age.ParseRecipients(strings.NewReader(text))
	must(t, err)
	var out bytes.Buffer
	w, err := age.Encrypt(&out, recipients...)
	must(t, err)
	must(t, w.Close())
	return out.Bytes()
}

func opens(identities []age.Identity, backup []byte) bool {
	_, err := age.Decrypt(bytes.NewReader(backup), identities...)
	return err == nil
}

func TestBackupsOpenWithLaterKeysOnly(t *testing.T) {
	c := testCluster()
	type moment struct {
		name      string
		keys      *Set
		rotations int // how many have begun
	}
	s := create(t, c)
	moments := []moment{{"at first", copyOf(t, s), 0}}
	for i, key := range Keys() {
		must(t, s.BeginRotation([]Key{key}, c.PKI, testNow))
		moments = append(moments, moment{"trusting a new " + string(key), copyOf(t, s), i + 1})
		must(t, s.SwitchKeys(testNow))
		moments = append(moments, moment{"issuing with a new " + string(key), copyOf(t, s), i + 1})
		must(t, s.FinishRotation(testNow))
		moments = append(moments, moment{"after a new " + string(key), copyOf(t, s), i + 1})
	}
	_, err := s.Extend(20*year, nil, testNow)
	must(t, err)
	moments = append(moments, moment{"after an extension", copyOf(t, s), len(Keys())})
	followed := moments[0].keys.Clone()
	_, err = followed.Follow(s)
	must(t, err)
	moments = append(moments, moment{"after the first keys have followed the last", followed, len(Keys())})

	for _, made := range moments {
		classic, postQuantum := backupOf(t, made.keys, false), backupOf(t, made.keys, true)
		for _, read := range moments {
			identities, want := read.keys.BackupIdentities(), read.rotations >= made.rotations
			if a, b := opens(identities, classic), opens(identities, postQuantum); a != want || b != want {
				t.Errorf("made %s, read %s: opens %t, post-quantum %t, want %t", made.name, read.name, a, b, want)
			}
		}
	}
}

func TestBackupKeyFilesAreIdentityFiles(t *testing.T) {
	c := testCluster()
	sets := rotateAll(t, create(t, c), c)
	classic, postQuantum := sets[3].BackupKeyFiles()
	if bytes.Contains(classic, []byte(postQuantumIdentity)) {
		t.Error("the classic file has a post-quantum key, which age 1.1 refuses")
	}
	for isPostQuantum, file := range map[bool]Secret{false: classic, true: postQuantum} {
		identities, err := age.ParseIdentities(bytes.NewReader(file))
		must(t, err)
		for _, s := range sets {
			if !opens(identities, backupOf(t, s, isPostQuantum)) {
				t.Errorf("post-quantum %t: the file does not open a backup of serial %d", isPostQuantum, s.Serial())
			}
		}
	}
}

// Stored backups open only as long as the same keys give the same backup key.
func TestBackupKeyOfAStoredKeyring(t *testing.T) {
	text, err := os.ReadFile("../bootstrap/clustertest/testdata/stored/v1.0/keyring.json")
	must(t, err)
	s, err := FromKeyring(text)
	must(t, err)
	const want = "age1585pl5r0lqm2e7an4pmcynjyf0s5wqxf7vn2lku4syectayqss2qcsy8vy"
	if got, err := s.BackupRecipient(false); got != want {
		t.Errorf("got %q, %v, want %q", got, err, want)
	}
	if !bytes.Equal(s.Keyring(), text) {
		t.Error("a keyring of format 1 is written differently")
	}
	c := testCluster()
	if !bytes.Contains(rotateAll(t, create(t, c), c)[1].Keyring(), []byte(`"format": 2`)) {
		t.Error("a keyring with former backup keys is not of format 2")
	}
}

func TestPublicKeysGiveNoBackupKey(t *testing.T) {
	public, err := FromCACertificate(create(t, testCluster()).CA(KubernetesCA).Cert)
	must(t, err)
	for _, s := range []*Set{public, nil} {
		if recipient, err := s.BackupRecipient(false); err == nil || s.BackupIdentities() != nil {
			t.Errorf("got the recipient %q and %d identities, want none", recipient, len(s.BackupIdentities()))
		}
	}
}

func TestStateDirectoryHasTheBackupKeys(t *testing.T) {
	s := create(t, testCluster())
	classic, postQuantum := s.BackupKeyFiles()
	for name, want := range map[string]Secret{"pki/backup.key": classic, "pki/backup-pq.key": postQuantum} {
		if !bytes.Equal(s.Files()[name], want) {
			t.Errorf("%s does not have the keys", name)
		}
	}
}
