//go:build lab || torture

package test

import (
	"fmt"
	"strings"
)

// planes is a cluster of so many control planes with a shared address that back themselves up, and one worker.
func planes(numbers ...int) string {
	const backups = `backup {
  schedule   = "*-*-* 05:00:00"
  retain     = 2
  recipients = ["age1ql3z7hjy54pw3hyww5ayyfg7zqgvc7w3j2elw8zmrj2kg5sfn9aqmcac8p"]
}
`
	body := "load_balancer \"vip\" {}\n" + backups + nodeBlock("w-1", "worker", "21")
	for _, n := range numbers {
		body += nodeBlock(fmt.Sprintf("cp-%d", n), "control-plane", fmt.Sprintf("1%d", n))
	}
	return body
}

func planeNames(numbers ...int) (out []string) {
	for _, n := range numbers {
		out = append(out, fmt.Sprintf("cp-%d", n))
	}
	return out
}

// becomes applies a file of those control planes, and wants the members of etcd to be just them, nothing left to do, and one holder
// of the address.
func (c *cluster) becomes(numbers ...int) {
	c.t.Helper()
	file := c.write(planes(numbers...))
	c.must("apply", "-f", file)
	c.isOf(file, numbers...)
}

func (c *cluster) isOf(file string, numbers ...int) {
	c.t.Helper()
	c.becomesReady(append(planeNames(numbers...), "w-1")...)
	c.becomesHealthy(file)
	c.want(0, "plan", "-f", file)
	if got, want := c.membersAt(planeNames(numbers...)[0]), strings.Join(planeNames(numbers...), " "); got != want {
		c.t.Errorf("members are %q, want %q", got, want)
	}
	if holders := c.holders(planeNames(numbers...)...); len(holders) != 1 {
		c.t.Errorf("the address is held by %q", holders)
	}
}

// membersAt are the names of etcd's members as one of them knows them, sorted; learners are marked.
func (c *cluster) membersAt(machine string) string {
	c.t.Helper()
	out := c.etcdctl(machine, `etcdctl member list | sed 's/, /,/g' | awk -F, '{print ($3 == "" ? "unstarted" : $3) ($6 == "true" ? "(learner)" : "")}' | sort | tr '\n' ' '`)
	return strings.TrimSpace(out)
}
