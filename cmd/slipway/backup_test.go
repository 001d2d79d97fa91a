package main

import (
	"testing"

	"github.com/slipway/slipway/bootstrap/backup"
	"github.com/slipway/slipway/internal/backup/archive"
	"github.com/slipway/slipway/internal/backup/schedule"
)

func TestSoundness(t *testing.T) {
	signed := &archive.Manifest{Signer: []byte("key")}
	for want, a := range map[string]backup.Archive{
		"yes":                                {ArchiveInfo: schedule.ArchiveInfo{ChecksumOK: true, Manifest: signed}},
		"unchecked":                          {ArchiveInfo: schedule.ArchiveInfo{Manifest: signed}},
		"yes; not signed by this cluster":    {ArchiveInfo: schedule.ArchiveInfo{ChecksumOK: true, Manifest: signed}, Foreign: true},
		"no: it is cut off, or no backup: …": {ArchiveInfo: schedule.ArchiveInfo{Error: "it is cut off, or no backup: …"}},
	} {
		if got := soundness(a); got != want {
			t.Errorf("%q, want %q", got, want)
		}
	}
}
