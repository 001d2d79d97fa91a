package components

import (
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/node"
)

const crictlConfig = "/etc/crictl.yaml"

// crictl shows a machine's pods, containers and images without an API server. It is configured, so that it asks containerd at once.
func (in *Input) crictl(n config.Node) ([]node.Resource, error) {
	binary, err := in.binary("crictl", in.programs(n)+"/crictl")
	if err != nil {
		return nil, err
	}
	completion := "/usr/local/share/bash-completion/completions/crictl"
	if in.Facts[n.Name].Layout.OptPrograms {
		completion = "/etc/bash_completion.d/crictl"
	}
	return append(in.loginPath(n), []node.Resource{
		binary,
		textFile(crictlConfig, 0o644, []byte("runtime-endpoint: "+runtimeEndpoint+"\nimage-endpoint: "+runtimeEndpoint+"\ntimeout: 10\n")),
		// Bash reads this file when somebody completes a crictl command for the first time.
		textFile(completion, 0o644, []byte("source <(crictl completion bash)\n")),
	}...), nil
}
