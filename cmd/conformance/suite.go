package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"syscall"
	"time"

	"github.com/google/renameio/v2"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/bundle"
	"github.com/slipway/slipway/internal/config/kubeversion"
)

// conformance is what the names of conformance tests have in common.
const conformance = `\[Conformance\]`

// suite is one run of the tests.
type suite struct {
	kubeconfig, file, focus, skip, out string
	processes                          int
	sink                               event.Sink

	tests   string // their version, such as 1.30.3
	nodes   int    // that take ordinary pods
	results string // folder; "" as long as there are none
}

// run makes the tests and runs them. The error says whether all went well.
func (s *suite) run(ctx context.Context) error {
	if err := s.inspectCluster(ctx); err != nil {
		return err
	}
	made, err := bundle.BuildTestSuite(ctx, bundle.Options{Kubernetes: s.tests, Distro: "distro", Cache: filepath.Join("build", "cache"),
		Output: filepath.Join(s.out, "images-"+s.tests+".bundle")}, s.sink)
	if err != nil {
		return err
	}
	bin, err := s.link(made.Executables)
	if err != nil {
		return err
	}
	if s.file == "" {
		return s.test(ctx, bin)
	}
	return s.withImages(ctx, made.Path, filepath.Join(bin, "e2e.test"), func(variable string) error { return s.test(ctx, bin, variable) })
}

// inspectCluster chooses the tests of the cluster's minor version, and counts its nodes.
func (s *suite) inspectCluster(ctx context.Context) error {
	config, err := clientcmd.BuildConfigFromFlags("", s.kubeconfig)
	if err != nil {
		return err
	}
	client, err := kubernetes.NewForConfig(config)
	if err != nil {
		return err
	}
	server, err := client.Discovery().ServerVersion()
	if err != nil {
		return fmt.Errorf("ask %s for its version: %w", config.Host, err)
	}
	minor, known := kubeversion.Known().Find(server.GitVersion)
	if !known {
		return fmt.Errorf("%s has Kubernetes %s, and there are tests for %s", config.Host, server.GitVersion, kubeversion.Known())
	}
	s.tests = minor.Newest
	nodes, err := client.CoreV1().Nodes().List(ctx, metav1.ListOptions{})
	if err != nil {
		return fmt.Errorf("list the nodes of %s: %w", config.Host, err)
	}
	for _, n := range nodes.Items {
		if !slices.ContainsFunc(n.Spec.Taints, func(t corev1.Taint) bool { return t.Effect != corev1.TaintEffectPreferNoSchedule }) {
			s.nodes++
		}
	}
	return nil
}

// link gives the programs the names by which they find each other, and themselves.
func (s *suite) link(executables map[string]string) (bin string, err error) {
	if bin, err = filepath.Abs(filepath.Join(s.out, "bin-"+s.tests)); err != nil {
		return "", err
	}
	if err := os.MkdirAll(bin, 0o755); err != nil {
		return "", err
	}
	for name, part := range map[string]string{"e2e.test": "e2e.test", "ginkgo": "ginkgo", "kubectl": "kube"} {
		if err := renameio.Symlink(executables[part], filepath.Join(bin, name)); err != nil {
			return "", err
		}
	}
	return bin, nil
}

// test runs the tests, with these variables in their environment. What they say goes into e2e.log.
func (s *suite) test(ctx context.Context, bin string, variables ...string) (err error) {
	results := filepath.Join(s.out, s.tests)
	if !s.complete() {
		results += "-part" // the results of all conformance tests are worth keeping
	}
	if results, err = filepath.Abs(results); err != nil {
		return err
	}
	kubeconfig, err := filepath.Abs(s.kubeconfig)
	if err != nil {
		return err
	}
	if err := os.RemoveAll(results); err != nil {
		return err
	}
	if err := os.MkdirAll(results, 0o755); err != nil {
		return err
	}
	log, err := os.Create(filepath.Join(results, "e2e.log"))
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, log.Close()) }()
	sink := event.On(s.sink, "", "tests")
	cmd := exec.CommandContext(ctx, filepath.Join(bin, "ginkgo"), "run", "-v", "--fail-on-empty", "--procs="+strconv.Itoa(s.processes), "--no-color", "--timeout=24h",
		"--focus="+cmp.Or(s.focus, conformance), "--skip="+s.skip, filepath.Join(bin, "e2e.test"), "--",
		"--kubeconfig="+kubeconfig, "--kubectl-path="+filepath.Join(bin, "kubectl"), "--provider=skeleton", "--disable-log-dump",
		"--num-nodes="+strconv.Itoa(s.nodes), // without it, all processes but the first skip the tests that need two nodes
		"--report-dir="+results)
	cmd.Env = append(os.Environ(), variables...)
	cmd.Stdout, cmd.Stderr = io.MultiWriter(log, &progress{sink: sink}), log
	// ginkgo passes no signal on to the tests that it runs, so all get it.
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGINT) }
	cmd.WaitDelay = 2 * time.Minute // for tests that tidy up
	sink.Emit(event.Event{Kind: event.Started})
	failed := cmd.Run()
	if cmd.Process != nil {
		_ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) // what is left of them; usually nothing
	}
	if _, err := os.Stat(filepath.Join(results, junitFile)); err == nil {
		s.results = results
	}
	if failed != nil {
		sink.Emit(event.Event{Kind: event.Failed, Message: failed.Error()})
		return fmt.Errorf("not all tests have passed (%w): %s says why", failed, log.Name())
	}
	sink.Emit(event.Event{Kind: event.Done})
	return nil
}

// complete says whether these are all conformance tests.
func (s *suite) complete() bool { return cmp.Or(s.focus, conformance) == conformance && s.skip == "" }
