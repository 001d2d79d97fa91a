package main

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/slipway/slipway/distro/addons/keeper"
	"github.com/slipway/slipway/distro/addons/rmtree"
)

// keepVolumes runs beside the provisioner, which still makes volumes without it, but erases none.
func keepVolumes() {
	if err := keeper.Run(context.Background(), "/etc/volumes"); err != nil {
		fmt.Fprintln(os.Stderr, "no deleted volume will be erased:", err)
	}
}

// volumeHelper makes or removes the folder of one volume, or watches its disk. The provisioner starts it in a pod on the volume's node, with the action as -a
// and the folder as -p.
func volumeHelper(args []string) int {
	flags := flag.NewFlagSet("local-path-helper", flag.ContinueOnError)
	path, action := flags.String("p", "", "the volume's folder"), flags.String("a", "", "create, delete or watch")
	flags.String("s", "", "size in bytes, which nothing enforces")
	flags.String("m", "", "volume mode")
	if flags.Parse(args) != nil {
		return 2
	}
	if err := changeVolume(*action, *path); err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	return 0
}

func changeVolume(action, path string) error {
	if !filepath.IsAbs(path) || filepath.Dir(path) == "/" {
		return fmt.Errorf("%q is no folder of a volume", path)
	}
	if err := checkDisk(path); err != nil {
		return err
	}
	switch action {
	case "create":
		if err := os.MkdirAll(path, 0o777); err != nil {
			return err
		}
		if err := os.Chmod(path, 0o777); err != nil { // whatever the umask is: the pod may run as any user
			return err
		}
		// The cluster will know the volume, so it must be there after a power cut.
		return errors.Join(sync(path), sync(filepath.Dir(path)))
	case "delete":
		return rmtree.RemoveAll(path)
	case "watch":
		var task keeper.Task
		if err := json.Unmarshal([]byte(os.Getenv(keeper.TaskVariable)), &task); err != nil {
			return fmt.Errorf("%s: %w", keeper.TaskVariable, err)
		}
		return keeper.Watch(filepath.Dir(path), task)
	}
	return fmt.Errorf("action %q is not create, delete or watch", action)
}

// checkDisk fails if the volume at path does not exist, and the disk that it belongs on is not mounted. A new volume
// would land on the system disk, and a deleted one would stay on its own. Slipway puts a mark into the directories
// that it lists in the environment, one to a line.
func checkDisk(path string) error {
	dir := filepath.Dir(path)
	if !slices.Contains(strings.Split(os.Getenv("SLIPWAY_MARKED_DIRECTORIES"), "\n"), dir) {
		return nil
	}
	if _, err := os.Lstat(path); err == nil {
		return nil
	}
	if _, err := os.Lstat(filepath.Join(dir, ".slipway-volumes")); err != nil {
		return fmt.Errorf("the disk of %s is not mounted, or is new to Slipway: mount it, or run slipway apply. "+
			"On a machine that is not in the cluster file, create the missing file: %w", dir, err)
	}
	return nil
}

func sync(folder string) error {
	f, err := os.Open(folder)
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Close())
}
