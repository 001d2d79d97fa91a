package clustertest

import (
	"runtime/debug"
	"testing"
)

func TestMain(m *testing.M) {
	debug.SetGCPercent(800) // the heap is small, and collecting it would take a fifth of the time
	m.Run()
}
