package kubeadm

import (
	"path"
	"regexp"

	"github.com/slipway/slipway/internal/kubeadm/effective"
)

// compareUnit reports what the owner has added to the systemd unit of a program. Slipway's unit replaces the unit and
// each drop-in that has ExecStart. Other drop-ins stay.
func (r *reading) compareUnit(node, program string, u effective.Unit) {
	const remedy = "move it to a drop-in without ExecStart: those stay"
	if len(u.Command) > 0 && path.Base(u.Command[0]) != program {
		r.lose(node, program+".service.ExecStart", "what that program adds could not be read", "the unit starts %s",
			u.Command[0])
	}
	for _, d := range u.Directives {
		switch {
		case d.Stays:
			r.tellOf(node, "%s stays on the machine and goes on applying to %s; new nodes do not get it", d.File, program)
		case d.Name == "Environment":
			r.lose(node, program+".service.Environment."+d.Value, remedy, "%s sets this variable", d.File)
		case !packaged.MatchString(d.Name + "=" + d.Value):
			r.lose(node, program+".service."+d.Name, remedy, "%s sets it", d.File)
		}
	}
}

// packaged matches the lines of the units that come with the kubelet and containerd. Slipway's units do the same.
var packaged = regexp.MustCompile(`^(Type=(notify|simple|exec)|Restart=(always|on-failure)|RestartSec=\w+|` +
	`StartLimitInterval=0|Delegate=yes|KillMode=process|OOMScoreAdjust=-999|(CPU|Memory)Accounting=true|` +
	`(TasksMax|LimitNPROC|LimitCORE|LimitNOFILE)=(infinity|1048576)|ExecStartPre=-?(/usr)?/sbin/modprobe overlay)$`)
