package kubeflags

import (
	"fmt"
	"slices"

	"github.com/slipway/slipway/internal/base/layout"
)

// ListenFlag returns the flag that can make program listen on all addresses of its machine.
func ListenFlag(program string) string {
	if program == store {
		return "listen-metrics-urls"
	}
	return "bind-address"
}

// wildcards returns the values of [ListenFlag] that stand for all addresses. Others cannot be set: a machine's own
// address holds on no other machine, and probes need the port and loopback.
func wildcards(program string) []string {
	if program == store {
		return []string{fmt.Sprintf("http://0.0.0.0:%d", layout.EtcdMetricsPort),
			fmt.Sprintf("http://[::]:%d", layout.EtcdMetricsPort)}
	}
	return []string{"0.0.0.0", "::"}
}

// ListensEverywhere reports whether the flag's value makes program listen on all addresses of its machine.
func ListensEverywhere(program, flag, value string) bool {
	return flag == ListenFlag(program) && slices.Contains(wildcards(program), value)
}

// exposure returns a warning about what program exposes on all addresses, or "" for the API server.
func exposure(program string) string {
	const instead = " on all addresses of the control planes; metrics {} serves them only on the nodes' addresses, with a token"
	switch program {
	case server:
		return ""
	case store:
		return "etcd serves its metrics to anyone, without TLS," + instead
	}
	return program + " serves its metrics" + instead
}
