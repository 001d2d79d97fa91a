//go:build race

package clustertest

// The race detector makes a run several times slower. Each scenario then runs without a fault, and with Scenario.Always.
func init() { *sample, *disasterSample = 0, 0 }
