// Package needtest declares what a test needs beyond Go and an ordinary user's account.
//
// With -short, as in make check, such a test is skipped, even if the machine has what it needs. Without -short, as in
// make unit, a missing program fails the test, so that no test is left out unseen.
package needtest

import (
	"os"
	"os/exec"
	"testing"
)

// Root skips the test with -short, and for any user but root. The purpose completes "needs root to …".
func Root(t testing.TB, purpose string) {
	t.Helper()
	if testing.Short() || os.Geteuid() != 0 {
		t.Skipf("needs root to %s: run it as root, without -short", purpose)
	}
}

// Program returns the path of a program that comes with a Debian package. It skips the test with -short, and fails it if
// the program is missing.
func Program(t testing.TB, name, debianPackage string) string {
	t.Helper()
	if testing.Short() {
		t.Skipf("needs %s of the package %s: run it without -short", name, debianPackage)
	}
	path, err := exec.LookPath(name)
	if err != nil {
		t.Fatalf("%v: apt-get install %s", err, debianPackage)
	}
	return path
}

// Tool skips the test under -short. Call it in tests that must first compile program, which is slow.
func Tool(t testing.TB, program string) {
	t.Helper()
	if testing.Short() {
		t.Skipf("needs %s, which takes long to compile: run it without -short", program)
	}
}
