package main

import (
	"testing"

	"github.com/slipway/slipway/bootstrap/etcd/backup"
	"github.com/slipway/slipway/internal/backup/archive"
	"github.com/slipway/slipway/internal/backup/schedule"
)

func TestSoundness(t *testing.T) {
	signed := &archive.Manifest{Signer: []byte("key")}
	for want, a := range map[string]backup.KeptArchive{
		"yes":                                 {Listed: schedule.Listed{Whole: true, Manifest: signed}},
		"not cut off; not signed":             {Listed: schedule.Listed{Manifest: &archive.Manifest{}}},
		"yes; not signed by this cluster":     {Listed: schedule.Listed{Whole: true, Manifest: signed}, Foreign: true},
		"no: it is cut off, or no archive: …": {Listed: schedule.Listed{Error: "it is cut off, or no archive: …"}},
	} {
		if got := soundness(a); got != want {
			t.Errorf("%q, want %q", got, want)
		}
	}
}
