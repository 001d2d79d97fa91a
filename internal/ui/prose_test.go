package ui

import "testing"

func TestWrapProse(t *testing.T) {
	for text, want := range map[string]string{
		"somebody ran slipway apply and restarted kube-apiserver": "somebody ran slipway apply\nand restarted kube-apiserver",
		"To use it: slipway kubectl get nodes --output wide":      "To use it:\nslipway kubectl get nodes --output wide",
		"slipway join 10.0.0.1:6443 --ca-hash sha256:0123456789":  "slipway join 10.0.0.1:6443 --ca-hash sha256:0123456789",
		"short: slipway plan\nType prod to go on: ":               "short: slipway plan\nType prod to go on: ",
	} {
		if got := wrapProse(text, 28); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
