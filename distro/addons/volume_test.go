package main

import (
	"os"
	"path/filepath"
	"testing"
)

func TestVolumeHelper(t *testing.T) {
	volume := filepath.Join(t.TempDir(), "volumes", "pvc-1")
	for _, again := range []string{"create", "create"} { // a pod that was cut off is started again
		if code := volumeHelper([]string{"-p", volume, "-s", "1073741824", "-m", "Filesystem", "-a", again}); code != 0 {
			t.Fatalf("exit code %d", code)
		}
	}
	if info, err := os.Stat(volume); err != nil || info.Mode().Perm() != 0o777 {
		t.Errorf("%v, %v", info, err)
	}
	if err := os.WriteFile(filepath.Join(volume, "data"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	for _, again := range []string{"delete", "delete"} {
		if code := volumeHelper([]string{"-p", volume, "-a", again}); code != 0 {
			t.Fatalf("exit code %d", code)
		}
	}
	if _, err := os.Stat(volume); !os.IsNotExist(err) {
		t.Errorf("left behind: %v", err)
	}
	for _, path := range []string{"", "volumes/pvc-1", "/", "/volumes"} {
		if code := volumeHelper([]string{"-p", path, "-a", "delete"}); code == 0 {
			t.Errorf("%q was deleted", path)
		}
	}
}

func TestVolumeHelperNeedsTheDisk(t *testing.T) {
	dir := t.TempDir()
	t.Setenv("SLIPWAY_MARKED_DIRECTORIES", "/other\n"+dir)
	volume, mark := filepath.Join(dir, "pvc-1"), filepath.Join(dir, ".slipway-volumes")
	for _, action := range []string{"create", "delete"} {
		if err := changeVolume(action, volume); err == nil {
			t.Errorf("%s succeeds without the disk", action)
		}
	}
	if _, err := os.Stat(volume); !os.IsNotExist(err) {
		t.Errorf("the volume was made on the system disk: %v", err)
	}
	if err := os.WriteFile(mark, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if err := changeVolume("create", volume); err != nil {
		t.Fatal(err)
	}
	// A volume in a directory that the node no longer uses has no mark beside it.
	if err := os.Remove(mark); err != nil {
		t.Fatal(err)
	}
	if err := changeVolume("delete", volume); err != nil {
		t.Error(err)
	}
}
