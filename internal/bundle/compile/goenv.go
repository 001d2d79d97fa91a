package compile

import "os"

// goFlags are the same for all that the project compiles, so that Go compiles each package only once. The Makefile has them, too.
// No program keeps debug information, so none is made.
const goFlags = "-trimpath -gcflags=all=-dwarf=false"

// GoEnv is the environment for a go command that compiles a program of the project, with more variables at its end.
// The compiler collects garbage less often, unless the user has said otherwise: that saves time and does not change the result.
func GoEnv(more ...string) []string {
	env := append([]string{"GOGC=400", "GOMEMLIMIT=2GiB"}, os.Environ()...)
	return append(append(env, "GOFLAGS="+goFlags, "GOWORK=off", "CGO_ENABLED=0"), more...)
}
