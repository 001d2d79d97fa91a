//go:build torture

package test

import (
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/slipway/slipway/test/random"
)

const campaignFiller = "/var/tmp/filler"

// inject makes the fault of a step happen, if it has one.
func (c *campaign) inject(s random.Step) {
	if s.Machines == nil {
		return
	}
	c.firstFault = min(c.firstFault, c.now())
	for _, name := range s.Machines {
		c.faults[name] = s.Action
	}
	switch s.Action {
	case random.CutCable:
		c.lab.lab("disconnect", s.Machines...)
	case random.FillDisk:
		// Both programs fail when the disk is full. Reserved blocks take no space on the host.
		c.lab.exec(s.Machines[0], "sh", "-c", `fallocate -l 1T $0; head -c 64M /dev/zero >$0.rest; test "$(stat -f -c %a $0)" -lt 256`,
			campaignFiller)
	case random.LoseDisk, random.LoseMachines:
		for _, name := range s.Machines {
			c.eraseData(name)
		}
		fallthrough
	case random.CutPower, random.CyclePower:
		c.lab.lab("kill", s.Machines...)
	}
	if s.Action == random.CyclePower || s.Action == random.LoseDisk {
		c.lab.lab("start", s.Machines...)
	}
}

// eraseData empties etcd's disk on a control plane, and the volumes' disk on a worker.
func (c *campaign) eraseData(machine string) {
	c.lab.exec(machine, "sh", "-ec", `pkill -STOP -x etcd || true
		for dir in /var/lib/etcd /var/lib/volumes; do test ! -d $dir || find $dir -mindepth 1 -delete; done; sync -f /var/lib/etcd`)
	if machine == "w-1" {
		c.claims = nil
	} else if strings.HasPrefix(machine, "cp-") {
		c.lostData = append(c.lostData, machine)
	}
}

func (c *campaign) isOff(machine string) bool {
	return c.faults[machine] == random.CutPower || c.faults[machine] == random.LoseMachines
}

// restorePower switches on the machines that slipway stop has shut down. The cluster stays stopped until slipway start.
func (c *campaign) restorePower() {
	c.stopped = true
	for _, name := range slices.DeleteFunc(campaignMachines(), c.isOff) {
		eventually(c.t, 3*time.Minute, name+" is on", func() error {
			state := c.lab.run("lab", "exec", "--dir", c.lab.labDir(), name, "--", "systemctl", "is-system-running")
			if slices.Contains([]string{"running", "degraded", "starting"}, strings.TrimSpace(state.stdout)) {
				return nil
			}
			return errors.New(state.stdout + c.lab.run("lab", "start", "--dir", c.lab.labDir(), name).stderr)
		})
	}
}

// heal ends all faults. Then the operators finish what is unfinished, and one applies the team's file. A command may only
// fail if its error has a remedy, which they follow.
func (c *campaign) heal(s random.Step) {
	for _, name := range slices.Sorted(maps.Keys(c.faults)) {
		switch {
		case c.isOff(name):
			c.lab.lab("start", name)
		case c.faults[name] == random.CutCable:
			c.lab.lab("connect", name)
		case c.faults[name] == random.FillDisk:
			// Without a restart, the kubelet reports disk pressure for five more minutes.
			c.lab.exec(name, "sh", "-c", "rm $0 $0.rest && { systemctl try-restart kubelet || ! systemctl cat kubelet; }", campaignFiller)
		}
	}
	clear(c.faults)
	if c.unfinished != nil {
		c.followRemedies(*c.unfinished)
	} else if len(c.lostData) < 2 {
		c.clients.awaitAnswer(90 * time.Second) // machines that have just started need time for an election
	}
	if c.stopped { // it may fail for want of an apply; bringBack then does the rest
		c.run(campaignCommand{s, []string{"start", "--grace-period", "20s"}})
		c.stopped = false
	}
	c.healed = c.followRemedies(campaignCommand{s, []string{"apply", "--yes"}})
	c.bringBack(s)
	c.firstFault, c.lostData = random.Open, nil
	c.makeVolumes()
}

// bringBack ends the maintenance of all machines that are out. The others are left as they are.
func (c *campaign) bringBack(s random.Step) {
	s.File = c.healed.File
	for _, name := range s.File.Nodes() {
		c.mustRun(campaignCommand{s, []string{"node", "in", name}})
	}
}

// followRemedies runs cmd until it succeeds, and returns it as it was run last.
func (c *campaign) followRemedies(cmd campaignCommand) campaignCommand {
	var tried []random.Remedy
	for {
		code, output := c.run(cmd)
		if code == 0 {
			return cmd
		}
		remedy, found := random.FindRemedy(output, c.lostData)
		if tried = append(tried, remedy); !found || len(tried) > 4 {
			c.t.Fatalf("all faults have ended, but slipway %s fails without a remedy that helps (tried: %v):\n%s",
				strings.Join(cmd.args, " "), tried[:len(tried)-1], output)
		}
		cmd.args = slices.Concat(cmd.args, remedy.Flags)
		if remedy.Kubernetes != "" {
			cmd.File.Upgraded = remedy.Kubernetes == defaultVersion
		}
		if remedy.First != nil {
			if slices.Equal(remedy.First[:2], cmd.args[:2]) {
				c.t.Fatalf("the remedy is the command that has failed:\n%s", output)
			}
			c.followRemedies(campaignCommand{cmd.Step, remedy.First})
		}
	}
}
