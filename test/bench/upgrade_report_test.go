//go:build bench

package bench

import (
	"bytes"
	"cmp"
	"fmt"
	"runtime"
	"slices"
	"text/template"
	"time"

	"github.com/slipway/slipway/internal/lab/labtest"
	"github.com/slipway/slipway/test/harness"
)

const upgradeReport = `# Benchmark: an upgrade of {{.Shape}}, {{.From}} to {{.To}}

Written by ` + "`make bench RUN=TestBenchUpgrade`" + `, commit {{.Commit}}, {{.Date}}, on {{.Machine}}.

The cluster has a shared address. The lab machines are created again for each tool. Both tools get the same executables and images,
and send only the new ones.

The clock starts when the cluster is healthy and idle. At that time, the processors were {{percent .Slipway.Before}} busy for slipway,
and {{percent .Kubeadm.Before}} for kubeadm. The clock stops when every node is Ready and schedulable at the new version, and every DaemonSet,
Deployment and pod of kube-system is ready. Meanwhile, clients send {{.Rate}} reads and writes per second to the shared address.
Each request has its own connection.

| slipway | kubeadm | ratio | slowest answer, slipway | slowest answer, kubeadm |
|---|---|---|---|---|
{{range .Rows}}{{.}}
{{end}}
The rest of this page describes the run with the median ratio.

| | slipway | kubeadm |
|---|---|---|
| time | {{seconds .Slipway.Total}} | {{seconds .Kubeadm.Total}} |
| processor time of the machines, the tool and the clients | {{seconds .Slipway.Work}} | {{seconds .Kubeadm.Work}} |
| processors busy | {{percent .Slipway.Busy}} | {{percent .Kubeadm.Busy}} |
| requests to the API, failed | {{.Slipway.Failed}} | {{.Kubeadm.Failed}} |
| failed also with one retry | {{.Slipway.FailedTwice}} | {{.Kubeadm.FailedTwice}} |
| longest outage | {{.Slipway.Outage}} | {{.Kubeadm.Outage}} |
| slowest answer, retry included | {{seconds .Slipway.Slowest}} | {{seconds .Kubeadm.Slowest}} |

Slipway's time is **{{printf "%.2f" .Ratio}}** of kubeadm's, and its processor time **{{printf "%.2f" .WorkRatio}}**.
{{range .Sides}}
## {{.Name}}, stage by stage

| stage | time | processors busy | |
|---|---|---|---|
{{range .Stages}}| {{.Name}} | {{seconds .Time}} | {{percent .Busy}} | {{.Note}} |
{{end}}| **total** | **{{seconds .Total}}** | | {{.End}} |
{{end}}
These were slipway's longest steps. The last column names the event that ended each step.

| stage | machine | time | until |
|---|---|---|---|
{{range .Waits}}| {{.Stage}} | {{.Node}} | {{seconds .Time}} | {{.Until}} |
{{end}}
## How kubeadm is driven

A script follows [kubeadm's documentation](https://kubernetes.io/docs/tasks/administer-cluster/kubeadm/kubeadm-upgrade/) over OpenSSH.
First it sends the new files and imports the images, on all machines in parallel. Then it upgrades one machine after the other:

1. It runs ` + "`kubeadm upgrade apply`" + ` on the first machine, and ` + "`kubeadm upgrade node`" + ` on the others.
2. It drains the node, even if that is a control plane.
3. It starts the new kubelet, and waits until the node is Ready at the new version.
4. It uncordons the node.

Like slipway, the script drains with kubectl's packages, polls every 200 ms, and tries a failed drain up to three times.
kubeadm {{.To}} also created the cluster of {{.From}}, which it supports.

Two things favour kubeadm. Only slipway takes a snapshot of etcd, and rehearses.
And between machines, the script waits only for the node, while slipway also waits for the pods of kube-system and for the cluster's DNS.
`

// report is build/results/bench-upgrade.md. Its sentences must be true for any figures.
func (u *upgradeBench) report(pairs []upgradePair) (string, error) {
	var rows []string
	for _, p := range pairs {
		rows = append(rows, p.row())
	}
	p := slices.SortedFunc(slices.Values(pairs), func(a, b upgradePair) int { return cmp.Compare(a.ratio(), b.ratio()) })[len(pairs)/2]
	slipway, kubeadm, ratio := p.slipway, p.kubeadm, p.ratio()
	commit, err := labtest.Commit(u.to.Root)
	if err != nil {
		return "", err
	}
	machine, err := harness.ThisMachine()
	if err != nil {
		return "", err
	}
	figures := func(r upgradeRun) map[string]any {
		return map[string]any{
			"Before": r.before, "Total": r.total.Seconds(), "Busy": r.busy, "Work": r.busy * r.total.Seconds() * float64(runtime.NumCPU()),
			"Failed":      fmt.Sprintf("%d of %d, %.2f %%", r.seen.API.Failed, r.seen.API.Requests, 100*float64(r.seen.API.Failed)/float64(r.seen.API.Requests)),
			"FailedTwice": r.seen.API.FailedTwice, "Outage": outageOf(r.seen, r.stages), "Slowest": r.seen.API.Max,
		}
	}
	type stages struct {
		side
		Name, End string
	}
	data := map[string]any{
		"From": harness.PreviousVersion, "To": harness.DefaultVersion, "Commit": commit, "Date": time.Now().UTC().Format(time.DateOnly), "Machine": machine, "Rate": askedRate,
		"Shape": benchShape(), "Rows": rows,
		"Slipway": figures(slipway), "Kubeadm": figures(kubeadm), "Ratio": ratio, "WorkRatio": ratio * slipway.busy / kubeadm.busy, "Waits": waitsOf(slipway.events, 12),
		"Sides": []stages{
			{sideOf(slipway.course), "slipway", "the whole process of `slipway apply`, from its start to its exit"},
			{sideOf(kubeadm.course), "kubeadm", ""},
		},
	}
	var out bytes.Buffer
	err = template.Must(template.New("").Option("missingkey=error").Funcs(template.FuncMap{
		"seconds": func(s float64) string { return fmt.Sprintf("%.1f s", s) },
		"percent": func(s float64) string { return fmt.Sprintf("%.0f %%", 100*s) },
	}).Parse(upgradeReport)).Execute(&out, data)
	return out.String(), err
}
