package layout

import "os"

// FindPrograms returns the directory in which this machine has Slipway's programs: [Programs] or [OptPrograms]. root is
// the machine's root directory, or "". It returns Programs if none are installed.
func FindPrograms(root string) string {
	if _, err := os.Stat(root + Programs + "/kube"); err != nil {
		if _, err := os.Stat(root + OptPrograms + "/kube"); err == nil {
			return OptPrograms
		}
	}
	return Programs
}
