// Command kube is Kubernetes in one file: API server, controller manager, scheduler, kubelet, proxy
// and kubectl, unmodified, and the pod network, chosen by the name it is called by (a symlink) or else by its first
// argument. Six programs that share nine tenths of their code make one binary of 140 MB instead of
// six of 480 MB in all, which each machine would have to be sent.
package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"sort"
	"strings"
	_ "time/tzdata" // CronJobs name time zones, and images carry no zone files

	_ "k8s.io/client-go/plugin/pkg/client/auth" // kubectl's credential plugins
	"k8s.io/component-base/cli"
	"k8s.io/component-base/logs"
	_ "k8s.io/component-base/logs/json/register"
	_ "k8s.io/component-base/metrics/prometheus/clientgo"
	_ "k8s.io/component-base/metrics/prometheus/version"
	"k8s.io/kubectl/pkg/cmd"
	"k8s.io/kubectl/pkg/cmd/util"
	apiserver "k8s.io/kubernetes/cmd/kube-apiserver/app"
	controllermanager "k8s.io/kubernetes/cmd/kube-controller-manager/app"
	proxy "k8s.io/kubernetes/cmd/kube-proxy/app"
	scheduler "k8s.io/kubernetes/cmd/kube-scheduler/app"
	kubelet "k8s.io/kubernetes/cmd/kubelet/app"

	"github.com/slipway/slipway/distro/kube/approver"
	"github.com/slipway/slipway/distro/kube/cloud"
	"github.com/slipway/slipway/distro/kube/configcheck"
	"github.com/slipway/slipway/distro/kube/metrics"
	"github.com/slipway/slipway/distro/kube/podnetwork"
	"github.com/slipway/slipway/distro/kube/proxyrules"
)

func main() {
	name, args, ok := choose(os.Args)
	if !ok {
		fmt.Fprintf(os.Stderr, "kube: call it as, or with first argument, one of: %s\n", strings.Join(names(), ", "))
		os.Exit(2)
	}
	// cobra, klog and kubectl's plugins all read os.Args themselves.
	os.Args = args
	os.Exit(programs()[name]())
}

// choose finds the program that args ask for: by the base name of args[0], else by args[1]. The
// arguments it returns begin with the program's name, as if it had been called by that name.
func choose(args []string) (name string, rest []string, ok bool) {
	for i := 0; i < len(args) && i < 2; i++ {
		name = filepath.Base(args[i])
		if _, ok = programs()[name]; ok {
			return name, args[i:], true
		}
	}
	return "", nil, false
}

func names() []string {
	var all []string
	for name := range programs() {
		all = append(all, name)
	}
	sort.Strings(all)
	return all
}

// programs are the mains of k8s.io/kubernetes/cmd/*, each returning its exit status. They are the
// same lines in every supported minor. The last five are ours: they share the others' packages, and so cost little here.
func programs() map[string]func() int {
	return map[string]func() int{
		"kube-apiserver":           func() int { return cli.Run(apiserver.NewAPIServerCommand()) },
		"kube-controller-manager":  func() int { return cli.Run(controllermanager.NewControllerManagerCommand()) },
		"kube-scheduler":           func() int { return cli.Run(scheduler.NewSchedulerCommand()) },
		"kube-proxy":               runProxy,
		"kubelet":                  func() int { return cli.Run(kubelet.NewKubeletCommand(context.Background())) },
		"kubectl":                  runKubectl,
		"kubelet-approver":         approver.Main,
		"cloud-controller-manager": cloud.Main,
		"check-config":             configcheck.Main,
		"slipway-network":          podnetwork.Main,
		"control-plane-metrics":    metrics.Main,
	}
}

func runProxy() int {
	command := proxy.NewProxyCommand()
	go proxyrules.Keep(context.Background(), command.Flag("config").Value.String)
	return cli.Run(command)
}

func runKubectl() int {
	// Before flags are parsed, so that building the command already logs at the requested verbosity.
	_, _ = logs.GlogSetter(cmd.GetLogVerbosity(os.Args)) // a bad verbosity is told when flags are parsed
	if err := cli.RunNoErrOutput(cmd.NewDefaultKubectlCommand()); err != nil {
		util.CheckErr(err) // prints, and exits with the status that belongs to the error
	}
	return 0
}
