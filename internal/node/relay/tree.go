package relay

import (
	"net/netip"
	"slices"
	"sync"
	"time"
)

const (
	fanOut      = 2  // receivers of one machine at a time
	maxUploads  = 64 // parallel uploads from the operator
	maxFailures = 4  // transfers that may fail, without any success, before a firewall is assumed
)

// headStart is the time in which a receiver connects. Its source has then opened the files, and may delete them.
const headStart = 2 * time.Second

// Tree schedules the distribution of files to the machines that need them at the same time. One machine gets each file
// from the operator. Every machine that has a file then passes it on to two others at a time. A Tree is safe for
// concurrent use.
type Tree struct {
	changed            *sync.Cond
	members            []*Member
	uploading          map[string]int // machines that get a file from the operator, by digest
	uploads            int
	succeeded, inVain  int
	undecided, seeding int // members that may still need a source; those of them that are seeds
}

// NewTree returns a Tree without members.
func NewTree() *Tree {
	return &Tree{changed: sync.NewCond(new(sync.Mutex)), uploading: map[string]int{}}
}

// Member is one machine in a [Tree], with the callbacks that transfer its files. Files are named by digest.
type Member struct {
	Name    string
	Seed    bool                                 // it is preferred for uploads
	Missing func() ([]string, error)             // returns the files that it needs
	Upload  func([]string) error                 // sends it files from the operator
	Serve   func() (netip.AddrPort, error)       // starts its server; called for each receiver
	Fetch   func(netip.AddrPort, []string) error // downloads files from another member
	Failed  func(from string, err error)         // called before it falls back to an upload
	Stop    func()                               // stops its server, if it has one; called once, and must not block

	holds            []string
	serving, strikes int
	lastReceiver     time.Time // when it was assigned
	left             bool      // it gets no more receivers
}

// Distribute transfers to m the files that it lacks, from other members or from the operator. It returns when all other
// members have a source. It waits at most for [headStart] for m's own receivers. m.Stop is called when the last has finished.
func (t *Tree) Distribute(m *Member) (err error) {
	t.changed.L.Lock()
	defer t.changed.L.Unlock()
	defer t.changed.Broadcast()
	defer func() {
		m.left = true
		m.stopIfUnused()
	}()
	t.count(m, 1)
	var lacks []string
	t.unlocked(func() { lacks, err = m.Missing() })
	all := slices.Clone(lacks)
	if err != nil || len(lacks) == 0 {
		t.count(m, -1)
		return err
	}
	t.members = append(t.members, m)
	defer func() { t.members = slices.DeleteFunc(t.members, func(o *Member) bool { return o == m }) }()
	for alone := false; len(lacks) > 0 && err == nil; {
		from, some := t.next(m, lacks, alone)
		if len(some) == 0 {
			t.changed.Wait()
			continue
		}
		t.count(m, -1) // one that hangs from here on keeps only its own source
		if from == nil {
			err = t.upload(m, some)
		} else {
			alone = !t.fetch(m, from, some)
		}
		if t.count(m, 1); err == nil && (from == nil || !alone) {
			lacks = slices.DeleteFunc(lacks, func(d string) bool { return slices.Contains(some, d) })
			m.holds = slices.DeleteFunc(slices.Clone(all), func(d string) bool { return slices.Contains(lacks, d) })
		}
	}
	isLate := func() bool { return time.Since(m.lastReceiver) >= headStart }
	for t.count(m, -1); err == nil && (t.undecided > 0 || m.serving > 0 && !isLate()); {
		t.changed.Wait()
	}
	return err
}

func (m *Member) stopIfUnused() {
	if m.left && m.serving == 0 {
		m.Stop()
	}
}

func (t *Tree) count(m *Member, by int) {
	if t.undecided += by; m.Seed {
		t.seeding += by
	}
	t.changed.Broadcast()
}

func (t *Tree) unlocked(do func()) {
	t.changed.L.Unlock()
	defer t.changed.L.Lock()
	do()
}

// next is what m can get now, and from whom; nil is the operator.
func (t *Tree) next(m *Member, lacks []string, alone bool) (from *Member, some []string) {
	nobodyHas := slices.Clone(lacks)
	if !alone && (t.succeeded > 0 || t.inVain < maxFailures) {
		for _, o := range t.members {
			if len(o.holds) == 0 || o.strikes >= fanOut || o.serving >= fanOut && len(nobodyHas) == 0 {
				continue
			}
			has := func(d string) bool { return slices.Contains(o.holds, d) }
			if o.serving < fanOut && slices.ContainsFunc(lacks, has) {
				return o, slices.DeleteFunc(slices.Clone(lacks), func(d string) bool { return !has(d) })
			}
			nobodyHas = slices.DeleteFunc(nobodyHas, has)
		}
		nobodyHas = slices.DeleteFunc(nobodyHas,
			func(d string) bool { return t.uploading[d] > 0 || !m.Seed && t.seeding > 0 })
	}
	if t.uploads >= maxUploads {
		return nil, nil
	}
	return nil, nobodyHas
}

func (t *Tree) upload(m *Member, digests []string) (err error) {
	note := func(by int) {
		t.uploads += by
		for _, d := range digests {
			t.uploading[d] += by
		}
	}
	note(1)
	defer note(-1)
	t.unlocked(func() { err = m.Upload(digests) })
	return err
}

func (t *Tree) fetch(m, from *Member, digests []string) (ok bool) {
	from.serving, from.lastReceiver = from.serving+1, time.Now()
	defer time.AfterFunc(headStart, func() {
		t.changed.L.Lock()
		defer t.changed.L.Unlock()
		t.changed.Broadcast()
	}).Stop()
	t.unlocked(func() {
		at, err := from.Serve()
		if err == nil {
			err = m.Fetch(at, digests)
		}
		ok = err == nil
		if !ok {
			m.Failed(from.Name, err)
		}
	})
	from.serving--
	from.stopIfUnused()
	if ok {
		t.succeeded++
	} else {
		t.inVain++
		from.strikes++
	}
	return ok
}
