package config

import (
	"os/exec"
	"reflect"
	"testing"

	"github.com/slipway/slipway/internal/base/needtest"
)

// TestSchedulesAreSystemds: what is taken here, systemd takes, and what is refused, it refuses.
func TestSchedulesAreSystemds(t *testing.T) {
	schedules := map[string]bool{
		"*-*-* 02:00:00": true, "*-*-* 02:00": true, "02:00": true, "daily": true, "daily UTC": true, "Weekly": true, "minutely": true, "Sun 04:00": true, "Mon..Fri 22:30": true,
		"Sat,Sun": true, "monday *-*-1..7 3:05:30": true, "*:0/15": true, "*-*~1 12:00": true, "2030-01-01": true, "*-*-* *:*:00": true,
		"Mon *-*-* 02:00:00 UTC": true, "*-*-* 02:00:00 Europe/Vienna": true, "1,15 12:00": false,
		"": false, "  ": false, "0 2 * * *": false, "25:00": false, "02:60": false, "Sunny 04:00": false, "*-13-* 00:00": false, "*-*-32": false, "2:00pm": false,
		"02:00 03:00": false, "*:0/0": false, "every day": false,
	}
	for text, want := range schedules {
		if err := checkSchedule(text); (err == nil) != want {
			t.Errorf("%q: %v", text, err)
		}
	}
	t.Run("systemd", func(t *testing.T) {
		analyze := needtest.Program(t, "systemd-analyze", "systemd")
		for text, want := range schedules {
			if err := exec.Command(analyze, "calendar", "--", text).Run(); (err == nil) != want {
				t.Errorf("%q: %v", text, err)
			}
		}
	})
}

func TestBackupsAreTheDefault(t *testing.T) {
	daily := Backup{Schedule: "daily", Retain: 14, Directory: "/var/backups/slipway"}
	fewer := daily
	fewer.Retain = 3
	for block, want := range map[string]*Backup{
		"":                           &daily,
		"backup {}":                  &daily,
		"backup { recipients = [] }": &daily,
		"backup { retain = 3 }":      &fewer,
		"backup { enabled = false }": nil,
	} {
		c := load(t, source(t, withTwoNodes(block)), LoadOptions{NoSSH: true})
		stored, err := ReadStored("the declaration", Write(c), LoadOptions{Stored: true})
		if err != nil {
			t.Fatal(err)
		}
		if !reflect.DeepEqual(c.Backup, want) || !reflect.DeepEqual(stored.Backup, want) {
			t.Errorf("%q: got %+v, and %+v once it is stored; want %+v", block, c.Backup, stored.Backup, want)
		}
	}

	// slipway init and export build their clusters in code.
	c := load(t, source(t, withTwoNodes("")), LoadOptions{NoSSH: true})
	c.Backup = nil
	if c, err := Complete("flags", c, LoadOptions{Stored: true}); err != nil || !reflect.DeepEqual(c.Backup, &daily) {
		t.Errorf("got %+v and %v, want %+v", c, err, daily)
	}
}
