package clustertest

import (
	"runtime/debug"
	"testing"

	"k8s.io/klog/v2"
)

func TestMain(m *testing.M) {
	debug.SetGCPercent(800) // the heap is small, and collecting it would take a fifth of the time
	klog.SetLogger(klog.Logger{})
	m.Run()
}
