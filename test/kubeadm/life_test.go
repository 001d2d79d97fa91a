//go:build torture

package kubeadm

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"strings"
	"time"

	"github.com/slipway/slipway/test/harness"
)

// life is what of a cluster must live on while it is taken over.
type life struct {
	c                   *harness.Cluster
	machines            []string
	began               time.Time
	token, pods, member string
	service, api        func() silence
	writer              *harness.Writer
	isDrained           bool // the workload's pods are replaced
}

// watch notes what lives, and asks the workload and the API all the time, each time by a new connection.
func watch(c *harness.Cluster, machines []string) *life {
	c.T.Helper()
	l := &life{c: c, machines: machines, began: time.Now(), token: strings.TrimSpace(c.Kubectl("create", "token", "robot", "--duration=2h"))}
	l.pods, l.member = l.livingPods(), l.members()
	l.service = gap(func() error { return ask("http://" + c.At("w-1") + ":30080/") })
	l.api = gap(func() error { return ask("https://" + c.Net + ".1:6443/livez") })
	config := adminClient(c)
	config.Host, config.ServerName = "https://"+c.Net+".1:6443", "kubernetes"
	l.writer = c.StartWriterAs(config, 100*time.Millisecond)
	return l
}

// livingPods are the workload's, with their containers and addresses.
func (l *life) livingPods() string {
	return l.c.Kubectl("get", "pods", "-l", "app=web", "--sort-by=.metadata.name", "-o",
		`jsonpath={range .items[*]}{.metadata.uid} {.status.podIP} {.status.containerStatuses[0].containerID} {.status.containerStatuses[0].restartCount}{"\n"}{end}`)
}

// members are the ids of etcd's members, by machine.
func (l *life) members() (out string) {
	for _, m := range l.machines {
		if strings.HasPrefix(m, "cp-") {
			out += m + " " + l.c.Exec(m, "sh", "-c", `{ curl -s http://127.0.0.1:2381/metrics || { cd /etc/ssl/etcd/ssl &&
curl -s --cacert ca.pem --cert member-cp-1.pem --key member-cp-1-key.pem https://127.0.0.1:2379/metrics; }; } | grep ^etcd_server_id`)
		}
	}
	return out
}

func (l *life) asBefore() {
	t := l.c.T
	t.Helper()
	service, api := l.service(), l.api()
	l.writer.Stop()
	// kubeadm's API servers do not drain their connections, so each may cut off one request.
	if failed, planes := l.writer.Check(), len(controlPlanesOf(l.c, l.machines)); planes > 1 && len(failed) > planes {
		t.Errorf("requests have failed:\n%v", errors.Join(failed...))
	}
	whole := time.Since(l.began)
	t.Logf("the longest time without an answer: the Service %s, the API %s; all of it took %.0f s", service, api, whole.Seconds())
	// Each limit is for a quiet machine. On a busy one everything takes longer, and an interruption may take its share of that.
	if service.lasted > max(5*time.Second, whole/20) {
		t.Errorf("the Service did not answer for %s\n%s", service, l.c.Kubectl("get", "events", "-A", "-o",
			`jsonpath={range .items[*]}{.lastTimestamp} {.involvedObject.name} {.reason} {.message}{"\n"}{end}`))
	}
	limit := max(3*time.Minute, whole/2) // the only API server starts again
	if len(l.machines) > 2 {
		limit = max(15*time.Second, whole/10) // others answer meanwhile
	}
	if api.lasted > limit {
		t.Errorf("the API did not answer for %s", api)
	}
	if now := l.livingPods(); (now != l.pods) != l.isDrained {
		t.Errorf("the workload's pods should be replaced only by a drain:\n%s\n%s", l.pods, now)
	}
	if now := l.members(); now != l.member {
		t.Errorf("etcd has other members:\n%s\n%s", l.member, now)
	}
	if got := l.c.Exec("w-1", "curl", "-sk", "-H", "Authorization: Bearer "+l.token, "-o", "/dev/null", "-w", "%{http_code}", "https://"+l.c.Net+".1:6443/api/v1/namespaces/default/pods"); got != "200" {
		t.Errorf("a token of before is answered with %s", got)
	}
}

// silence is a time without an answer.
type silence struct {
	since  time.Time
	lasted time.Duration
}

func (s silence) String() string {
	return fmt.Sprintf("%.2f s since %s", s.lasted.Seconds(), s.since.UTC().Format(time.TimeOnly))
}

// gap asks until it is told to stop, and then gives the longest silence.
func gap(do func() error) (stop func() silence) {
	ctx, cancel := context.WithCancel(context.Background())
	out := make(chan silence, 1)
	go func() {
		var longest silence
		last := time.Now()
		note := func() {
			if took := time.Since(last); took > longest.lasted {
				longest = silence{last, took}
			}
		}
		for ctx.Err() == nil {
			if do() == nil {
				note()
				last = time.Now()
			}
			time.Sleep(50 * time.Millisecond)
		}
		note()
		out <- longest
	}()
	return func() silence { cancel(); return <-out }
}

func ask(url string) error {
	out, err := exec.Command("curl", "-sk", "--max-time", "2", "-o", "/dev/null", "-w", "%{http_code}", url).Output()
	if err == nil && string(out) != "200" {
		err = errors.New(string(out))
	}
	return err
}
