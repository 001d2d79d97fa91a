package compile

import (
	"os"
	"os/exec"
	"runtime"

	"github.com/slipway/slipway/internal/base/arch"
	"github.com/slipway/slipway/internal/base/exit"
)

// crossEnv returns the variables that make cgo use Debian's compiler and libraries for the architecture target.
// It returns none if this computer has that architecture.
func crossEnv(target string) []string {
	if target == runtime.GOARCH {
		return nil
	}
	// Without -L, the compiler prefers the libc of Debian's cross packages, which gets no security updates.
	return []string{"CC=" + crossCompiler(target), "CGO_LDFLAGS=-O2 -g -L" + libraryDir(target),
		"PKG_CONFIG_LIBDIR=" + libraryDir(target) + "/pkgconfig"}
}

func crossCompiler(target string) string { return arch.Triplet(target) + "-gcc" }

func libraryDir(target string) string { return "/usr/lib/" + arch.Triplet(target) }

// CheckCrossTools returns an error if this computer lacks the C compiler or the libraries for another architecture than
// its own.
func CheckCrossTools(target string) error {
	if target == runtime.GOARCH {
		return nil
	}
	_, err := exec.LookPath(crossCompiler(target))
	for _, library := range []string{"libc.a", "libseccomp.a"} {
		if err == nil {
			_, err = os.Stat(libraryDir(target) + "/" + library)
		}
	}
	if err != nil {
		return exit.Errorf(exit.Failed, "runc needs a C compiler and libraries for %s: %w", target, err).
			WithRemedy("install them as root: make cross-deps")
	}
	return nil
}
