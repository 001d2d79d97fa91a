//go:build torture || bench

package test

// serviceUnit returns a systemd unit with these lines in its section Service. It starts at boot, and again ten seconds after
// each failure, as the kubelet does where kubeadm is installed from packages.
func serviceUnit(lines string) string {
	return "[Unit]\nAfter=network.target\nStartLimitIntervalSec=0\n[Install]\nWantedBy=multi-user.target\n[Service]\nRestart=always\nRestartSec=10\n" + lines + "\n"
}

// kubeadmKubelet returns the lines of a unit that start program with the files that kubeadm writes.
func kubeadmKubelet(program string) string {
	return "EnvironmentFile=-/var/lib/kubelet/kubeadm-flags.env\n" +
		"ExecStart=" + program + " --config=/var/lib/kubelet/config.yaml --kubeconfig=/etc/kubernetes/kubelet.conf" +
		" --bootstrap-kubeconfig=/etc/kubernetes/bootstrap-kubelet.conf $KUBELET_KUBEADM_ARGS\n"
}
