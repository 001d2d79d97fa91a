//go:build lab || torture

package test

import (
	"bytes"
	"crypto/rand"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync"

	"github.com/vishvananda/netns"
)

// idlePod is a pod that does nothing. The test opens sockets in its network namespace.
type idlePod struct{ address, namespace string }

// startIdlePod starts one with the label app=NAME, whose port 7 is hostPort of its node, unless that is 0.
func (c *cluster) startIdlePod(name, node string, hostPort int) idlePod {
	c.t.Helper()
	mark := "MARK=" + rand.Text()
	c.kubectl("run", name, "--image=slipway.local/pause:v1.0.0", "--labels=app="+name, "--env="+mark, "--override-type=strategic",
		fmt.Sprintf(`--overrides={"spec":{"nodeName":%q,"containers":[{"name":%q,"ports":[{"containerPort":7,"hostPort":%d}]}]}}`, node, name, hostPort))
	c.kubectl("wait", "--for=condition=Ready", "pod/"+name, "--timeout=180s")
	files, err := filepath.Glob("/proc/[0-9]*/environ")
	for _, file := range files {
		if text, err := os.ReadFile(file); err == nil && bytes.Contains(text, []byte(mark)) {
			return idlePod{strings.TrimSpace(c.kubectl("get", "pod", name, "-o=jsonpath={.status.podIP}")), filepath.Join(filepath.Dir(file), "ns/net")}
		}
	}
	c.t.Fatalf("no process of pod %s: %v", name, err)
	return idlePod{}
}

// inPod calls do in the pod's network namespace.
func inPod[T any](p idlePod, do func() (T, error)) (out T, err error) {
	ns, err := netns.GetFromPath(p.namespace)
	if err != nil {
		return out, err
	}
	defer ns.Close()
	var wg sync.WaitGroup
	wg.Go(func() {
		runtime.LockOSThread() // the thread ends with the goroutine
		if err = netns.Set(ns); err == nil {
			out, err = do()
		}
	})
	wg.Wait()
	return out, err
}
