// Package configcheck is the program check-config. It validates a configuration file of the kubelet or of kube-proxy
// with the code of this version of Kubernetes, and starts nothing.
package configcheck

import (
	"errors"
	"fmt"
	"io"
	"os"

	"k8s.io/apimachinery/pkg/runtime/serializer"
	utilerrors "k8s.io/apimachinery/pkg/util/errors"
	utilfeature "k8s.io/apiserver/pkg/util/feature"
	kubeletconfig "k8s.io/kubernetes/pkg/kubelet/apis/config"
	kubeletscheme "k8s.io/kubernetes/pkg/kubelet/apis/config/scheme"
	kubeletvalidation "k8s.io/kubernetes/pkg/kubelet/apis/config/validation"
	"k8s.io/kubernetes/pkg/kubelet/cm/cpumanager"
	"k8s.io/kubernetes/pkg/kubelet/sysctl"
	proxyconfig "k8s.io/kubernetes/pkg/proxy/apis/config"
	proxyscheme "k8s.io/kubernetes/pkg/proxy/apis/config/scheme"
	proxyvalidation "k8s.io/kubernetes/pkg/proxy/apis/config/validation"
)

// Main reads one KubeletConfiguration or KubeProxyConfiguration from standard input. It prints each problem as a line
// on standard output, and returns the exit code: 0 without problems, and otherwise 1.
func Main() int {
	text, err := io.ReadAll(os.Stdin)
	if err == nil {
		err = check(text)
	}
	if err == nil {
		return 0
	}
	for _, problem := range utilerrors.Flatten(utilerrors.NewAggregate([]error{err})).Errors() {
		fmt.Println(problem)
	}
	return 1
}

// check sets the feature gates of the process, as the programs do before they validate their configuration.
func check(text []byte) error {
	scheme, _, err := kubeletscheme.NewSchemeAndCodecs()
	if err != nil {
		return err
	}
	proxyscheme.AddToScheme(scheme)
	object, _, err := serializer.NewCodecFactory(scheme, serializer.EnableStrict).UniversalDecoder().Decode(text, nil, nil)
	if err != nil {
		return err
	}
	gates := utilfeature.DefaultMutableFeatureGate
	switch config := object.(type) {
	case *kubeletconfig.KubeletConfiguration:
		if err := gates.SetFromMap(config.FeatureGates); err != nil {
			return err
		}
		// Upstream compares these two with the cgroups of the computer that it runs on, which is not the node.
		config.FailCgroupV1, config.SingleProcessOOMKill = false, nil
		// The kubelet checks these two only while it starts its managers.
		_, cpuErr := cpumanager.NewStaticPolicyOptions(config.CPUManagerPolicyOptions)
		_, sysctlErr := sysctl.NewAllowlist(config.AllowedUnsafeSysctls)
		return utilerrors.NewAggregate([]error{
			kubeletvalidation.ValidateKubeletConfiguration(config, gates),
			inField("cpuManagerPolicyOptions", cpuErr), inField("allowedUnsafeSysctls", sysctlErr),
		})
	case *proxyconfig.KubeProxyConfiguration:
		if err := gates.SetFromMap(config.FeatureGates); err != nil {
			return err
		}
		return proxyvalidation.Validate(config).ToAggregate()
	}
	return errors.New("expected a KubeletConfiguration or a KubeProxyConfiguration")
}

func inField(name string, err error) error {
	if err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	return nil
}
