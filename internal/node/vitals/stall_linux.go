package vitals

import (
	"time"

	"github.com/prometheus/procfs"

	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/machine"
)

// findStall watches the threads of a process for a second, and returns what has kept it from working for most of that
// time. It returns "" if the process was idle or busy, or cannot be read.
func findStall(m machine.Machine, pid int) node.Stall {
	const samples, most = 20, 16
	proc, err := procfs.NewFS(m.Path("/proc"))
	if err != nil {
		return ""
	}
	start, seen := time.Now(), map[string]int{}
	var used []float64
	for range samples {
		states, seconds := readThreads(proc, pid)
		for state := range states {
			seen[state]++
		}
		used = append(used, seconds)
		time.Sleep(time.Second / samples)
	}
	switch share := (used[samples-1] - used[0]) / time.Since(start).Seconds(); {
	case seen["T"] >= most:
		return node.Suspended
	case seen["D"] >= most:
		return node.WaitsForDisk
	case seen["R"] >= most && share < 0.1:
		return node.WaitsForCPU
	}
	return ""
}

// readThreads returns the states of a process's threads as in proc_pid_stat(5), and the seconds of processor time that
// they have used. It leaves out threads that have ended.
func readThreads(proc procfs.FS, pid int) (states map[string]bool, seconds float64) {
	threads, err := proc.AllThreads(pid)
	if err != nil {
		return nil, 0
	}
	states = map[string]bool{}
	for _, thread := range threads {
		if stat, err := thread.Stat(); err == nil {
			states[stat.State], seconds = true, seconds+stat.CPUTime()
		}
	}
	return states, seconds
}
