// Package upstream runs the main packages of other modules, which Go cannot import.
// slipway bundle build adds them below this directory with an overlay, and replaces this file: see internal/bundle/overlay.
package upstream

// Run runs the main package with that import path. Without the overlay there is none, and Run panics.
func Run(path string) {
	panic("this executable was compiled without " + path + ": build it with slipway bundle build")
}
