package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/containernetworking/cni/pkg/skel"
	"github.com/containernetworking/cni/pkg/types"
)

const (
	// startTimeout lets the enforcer start. After a reboot, all pods start at the same time as it does.
	startTimeout = 15 * time.Second
	// answerTimeout is longer than the enforcer waits for the API, so that its reason arrives.
	answerTimeout = time.Minute
)

// awaitPolicies holds a new pod back until the node enforces its NetworkPolicies. It asks the enforcer at socket: see
// distro/kube/policy. result is that of the plugin which has given the pod its address.
func awaitPolicies(socket string, args *skel.CmdArgs, result any) error {
	var pod struct { // the fields must have the names of the runtime's arguments
		types.CommonArgs
		K8S_POD_NAMESPACE, K8S_POD_NAME, K8S_POD_UID types.UnmarshallableString
	}
	if err := types.LoadArgs(args.Args, &pod); err != nil {
		return err
	}
	err := ask(socket, map[string]any{
		"Pod":    map[string]any{"Namespace": pod.K8S_POD_NAMESPACE, "Name": pod.K8S_POD_NAME, "UID": pod.K8S_POD_UID},
		"Result": result,
	})
	if err != nil {
		return fmt.Errorf("the pod waits until this node enforces its NetworkPolicies; look at the node's slipway-network pod in kube-system: %w", err)
	}
	return nil
}

// ask is nil if the enforcer has put the pod's rules into the kernel.
func ask(socket string, request any) error {
	conn, err := net.Dial("unix", socket)
	for end := time.Now().Add(startTimeout); err != nil && time.Now().Before(end); {
		time.Sleep(100 * time.Millisecond)
		conn, err = net.Dial("unix", socket)
	}
	if err != nil {
		return fmt.Errorf("the enforcer does not run: %w", err)
	}
	defer conn.Close()
	if err := errors.Join(conn.SetDeadline(time.Now().Add(answerTimeout)), json.NewEncoder(conn).Encode(request)); err != nil {
		return err
	}
	var answer struct{ Error string }
	if err := json.NewDecoder(conn).Decode(&answer); err != nil {
		return fmt.Errorf("the enforcer does not answer: %w", err)
	}
	if answer.Error != "" {
		return errors.New(answer.Error)
	}
	return nil
}
