package policy

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"sigs.k8s.io/knftables"
)

// peerPrefix begins the names of the sets that only ever allow.
const peerPrefix = "peers-"

// elementsPerStatement keeps the time to load a table from growing with elements times sets: each statement searches the list of all sets.
// A batch fits into one netlink attribute, which holds 64 KiB.
const elementsPerStatement = 500

// table is the content of an nftables table. A name always stands for the same type of set, and a key for the same verdict.
type table struct {
	chains map[string][]string // the rules of each
	hooks  map[string]*knftables.Chain
	sets   map[string]set
}

// set is a set or a verdict map.
type set struct {
	keyType  string
	elements map[string]string // in a map, with the verdict
}

func newTable() *table {
	return &table{chains: map[string][]string{}, hooks: map[string]*knftables.Chain{}, sets: map[string]set{}}
}

// add appends rules to a chain, and makes the chain if it is new.
func (t *table) add(chain string, rules ...string) {
	t.chains[chain] = append(t.chains[chain], rules...)
}

func (t *table) hook(chain string, hook knftables.BaseChainHook, priority knftables.BaseChainPriority, rules ...string) {
	t.hooks[chain] = &knftables.Chain{Name: chain, Type: knftables.PtrTo(knftables.FilterType), Hook: &hook, Priority: &priority}
	t.add(chain, rules...)
}

func (t *table) declare(name, keyType string) { t.sets[name] = set{keyType, map[string]string{}} }

func (t *table) insert(name, key, verdict string) { t.sets[name].elements[key] = verdict }

// onlyAddsPeersTo reports whether t surely allows all that was does. That is so after the most common change, a new pod on another node.
func (t *table) onlyAddsPeersTo(was *table) bool {
	if was == nil || !maps.EqualFunc(t.chains, was.chains, slices.Equal) { // each isolated pod has a chain
		return false
	}
	for name, s := range was.sets {
		if strings.HasPrefix(name, peerPrefix) && len(s.without(name, t.sets[name])) > 0 {
			return false
		}
	}
	return true
}

// changeFrom adds to tx what turns was into t. Chains and sets are made before anything refers to them, and deleted after nothing does.
func (t *table) changeFrom(was *table, tx *knftables.Transaction) {
	for name := range t.chains {
		if _, there := was.chains[name]; !there {
			tx.Add(cmp.Or(t.hooks[name], &knftables.Chain{Name: name}))
		}
	}
	for name, s := range t.sets {
		before, there := was.sets[name]
		if !there {
			tx.Add(s.object(name))
		}
		for _, e := range before.without(name, s) {
			tx.Delete(e)
		}
		for _, e := range s.without(name, before) {
			tx.Add(e)
		}
	}
	for name, rules := range was.chains {
		if !slices.Equal(rules, t.chains[name]) {
			tx.Flush(&knftables.Chain{Name: name})
		}
	}
	for name, rules := range t.chains {
		if !slices.Equal(rules, was.chains[name]) {
			for _, rule := range rules {
				tx.Add(&knftables.Rule{Chain: name, Rule: rule})
			}
		}
	}
	for name := range was.chains {
		if _, stays := t.chains[name]; !stays {
			tx.Delete(&knftables.Chain{Name: name})
		}
	}
	for name, s := range was.sets {
		if _, stays := t.sets[name]; !stays {
			tx.Delete(s.object(name))
		}
	}
}

func (s set) object(name string) knftables.Object {
	if strings.HasSuffix(s.keyType, ": verdict") {
		return &knftables.Map{Name: name, Type: s.keyType}
	}
	return &knftables.Set{Name: name, Type: s.keyType}
}

// without returns the elements of s that other lacks. Those of a plain set come in batches, each as one [knftables.Element] whose key is a list.
func (s set) without(name string, other set) (out []*knftables.Element) {
	var keys []string
	for key, verdict := range s.elements {
		switch _, both := other.elements[key]; {
		case both:
		case verdict == "":
			keys = append(keys, key)
		default:
			out = append(out, &knftables.Element{Map: name, Key: []string{key}, Value: []string{verdict}})
		}
	}
	for batch := range slices.Chunk(keys, elementsPerStatement) {
		out = append(out, &knftables.Element{Set: name, Key: []string{strings.Join(batch, ", ")}})
	}
	return out
}
