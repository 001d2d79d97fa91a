package cloud

import (
	"maps"
	"time"
)

// A kubelet renews its Lease every 10 s. These are times since it last did.
const (
	overdueAfter = 13 * time.Second // nobody else is fenced until this node is heard or silent
	silentAfter  = 20 * time.Second // its BMC is asked
	fenceAfter   = 40 * time.Second // it may be switched off
)

// sameFault is how close together two nodes fall silent if the network is to blame.
const sameFault = time.Minute

// heartbeat is what this process has seen of one node's Lease. Times are by its own clock, so a wrong clock on a node does no harm.
type heartbeat struct {
	version string    // of the Lease
	last    time.Time // when that was first seen
	heard   bool      // the Lease has changed at least once
	silent  bool
	leaving bool      // the kubelet has announced a shutdown
	fell    time.Time // when its latest silence began; it stays when the node is back
	with    string    // another node that fell silent at about the same time; it stays until this one is back
}

// heartbeats are those of all nodes, by name.
type heartbeats map[string]*heartbeat

// observe takes in the resource version of each node's Lease.
func (all heartbeats) observe(now time.Time, versions map[string]string) {
	maps.DeleteFunc(all, func(name string, _ *heartbeat) bool { _, there := versions[name]; return !there })
	for name, version := range versions {
		switch h := all[name]; {
		case h == nil:
			all[name] = &heartbeat{version: version, last: now}
		case h.version != version && version != "":
			*h = heartbeat{version: version, last: now, heard: true, fell: h.fell}
		case !h.silent && now.Sub(h.last) >= silentAfter:
			all.fall(name)
		}
	}
}

func (all heartbeats) fall(name string) {
	h := all[name]
	h.silent, h.fell = true, h.last
	for otherName, other := range all {
		// The last heartbeat comes up to one interval before the fault.
		if other == h || h.fell.Sub(other.fell).Abs() > sameFault+overdueAfter {
			continue
		}
		h.with = otherName
		if other.silent {
			other.with = name
		}
	}
}

// overdue names a node that may be falling silent right now; "" if there is none.
func (all heartbeats) overdue(now time.Time) string {
	for name, h := range all {
		if !h.silent && now.Sub(h.last) >= overdueAfter {
			return name
		}
	}
	return ""
}
