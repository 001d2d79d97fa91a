package repair

import (
	"fmt"
	"os"
	"path/filepath"
	"syscall"

	"k8s.io/klog/v2"
)

// Restart logs why, and replaces the process with a new run of the same command. The process keeps its ID. So the
// kubelet counts no restart, and never delays the next one. Restart returns only if it fails.
func Restart(why string) error {
	klog.Warningf("starting again: %s", why)
	klog.Flush()
	program := os.Args[0] // the process gets its name from this path
	if !filepath.IsAbs(program) {
		program = "/proc/self/exe"
	}
	return fmt.Errorf("start %s again: %w", program, syscall.Exec(program, os.Args, os.Environ()))
}
