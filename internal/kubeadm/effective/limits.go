package effective

import (
	"path"
	"regexp"

	"github.com/slipway/slipway/internal/base/layout"
)

// KeptLimits returns the drop-ins, by path, that keep the limits of the service with that name once Slipway's unit has
// replaced it. Containers inherit containerd's limits, such as that of open files. files are those of [UnitPatterns].
func KeptLimits(files map[string][]byte, name string) map[string]string {
	const header = "# Limits from before Slipway took over this machine. This file is yours to change or delete.\n[Service]\n"
	dropIns := map[string]string{}
	for _, d := range directives(files, name) {
		if d.KeptIn == "" {
			continue
		}
		if dropIns[d.KeptIn] == "" {
			dropIns[d.KeptIn] = header
		}
		dropIns[d.KeptIn] += d.Name + "=" + d.Value + "\n"
	}
	return dropIns
}

var (
	// limit matches the lines of systemd.exec(5) and systemd.resource-control(5) that bound a service's resources.
	limit = regexp.MustCompile(`^(Limit[A-Z]+|TasksMax|Memory(Min|Low|High|Max|SwapMax|Limit)|CPUQuota|(CPU|IO)Weight)=[\w:.% +-]*$`)
	// ownLimit matches the limits in Slipway's unit of containerd.
	ownLimit = regexp.MustCompile(`^(LimitNPROC|LimitCORE|TasksMax)=infinity$`)
)

// keptIn returns the path of the drop-in that keeps d, or "" if d needs none. d is a line of the service's drop-in with that
// name, or of its unit if that is "". systemd reads drop-ins by name, so each takes the place of the file that it comes from.
func keptIn(service, dropIn string, d Directive) string {
	line, dir := d.Name+"="+d.Value, path.Join(layout.Units, service+".d")
	switch {
	case !limit.MatchString(line):
		return ""
	case dropIn != "":
		return path.Join(dir, dropIn+"-limits.conf")
	case service == layout.ContainerdService && ownLimit.MatchString(line):
		return ""
	}
	return path.Join(dir, "00-kept-limits.conf")
}
