package pki

import (
	"errors"
	"strings"
	"testing"
	"time"
)

func TestReadsRetired(t *testing.T) {
	c, now := testCluster(), time.Now()
	first := create(t, c)
	s := first.Clone()
	if s.SetReadsRetired(true) {
		t.Error("a Set without retired keys has changed")
	}
	if err := errors.Join(s.BeginRotation(Keys(), c.PKI, now), s.SwitchKeys(now), s.FinishRotation(now),
		s.BeginRotation([]Key{KeyEncryption}, c.PKI, now)); err != nil {
		t.Fatal(err)
	}
	for _, step := range []struct {
		reads bool
		want  string
	}{{true, "key2 key3 key1"}, {false, "key2 key3"}} {
		follower := s.Clone()
		if !s.SetReadsRetired(step.reads) || s.SetReadsRetired(step.reads) {
			t.Error("the Set has not changed exactly once")
		}
		stored, err := FromKeyring(s.Keyring())
		if err != nil {
			t.Fatal(err)
		}
		if followed, err := follower.Follow(stored); !followed || follower.Rotation().Phase != Trusting {
			t.Fatalf("the rotation is %+v: %v", follower.Rotation(), err)
		}
		var names []string
		for _, key := range follower.EncryptionKeys() {
			names = append(names, key.Name)
		}
		if got := strings.Join(names, " "); got != step.want {
			t.Errorf("the keys are %s, want %s", got, step.want)
		}
		if follower.CheckMAC("test", nil, first.MAC("test", nil)) {
			t.Error("the MAC of a retired key is accepted")
		}
	}
}
