package main

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

const (
	// verifiedFile lies beside the mark if a restore has just made the data of all members from one verified snapshot.
	verifiedFile = "slipway-verified"
	// verifiedFor is how long that counts. Data that has lain for longer may have been damaged since.
	verifiedFor = 10 * time.Minute
)

// skipFirstCheck returns args without the comparison with the other members, if this is the first start after a restore.
// Members that start together cannot answer each other yet, so each would wait 7 s for each of the others in vain.
func skipFirstCheck(args []string, mark string) []string {
	path := filepath.Join(filepath.Dir(mark), verifiedFile)
	info, err := os.Stat(path)
	if err != nil || removeAndSync(path) != nil || time.Since(info.ModTime()).Abs() > verifiedFor {
		return args
	}
	args = slices.Clone(args)
	for i, arg := range args {
		if strings.HasPrefix(arg, "--feature-gates=") {
			args[i] = strings.Replace(arg, "InitialCorruptCheck=true", "InitialCorruptCheck=false", 1)
		}
	}
	return args
}
