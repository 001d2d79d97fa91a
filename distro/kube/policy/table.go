package policy

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"
	"sigs.k8s.io/knftables"

	"github.com/slipway/slipway/distro/kube/netdump"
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

// tableName is that of both tables. slipway destroy removes them by it.
const tableName = "slipway-policies"

// nftTimeout turns a run of nft that hangs into an error, which makes the enforcer not ready.
const nftTimeout = 2 * time.Minute

// kernelTable is a table in the kernel. Each change of it is one transaction.
type kernelTable struct {
	family knftables.Family
	nft    knftables.Interface // made at the first change, since that runs nft several times
	has    *table              // nil if there is none, or if its content is unknown
}

// put makes the table hold want. If it fails, the kernel keeps the rules that it had.
func (k *kernelTable) put(ctx context.Context, want *table) error {
	was := k.has
	k.has = nil
	err := k.run(ctx, func(tx *knftables.Transaction) {
		if was == nil {
			was = newTable()
			tx.Add(&knftables.Table{}) // so that there is one to delete
			tx.Delete(&knftables.Table{})
			tx.Add(&knftables.Table{})
		}
		want.changeFrom(was, tx)
	})
	if err == nil {
		k.has = want
	}
	return err
}

// remove deletes the table if it is there.
func (k *kernelTable) remove(ctx context.Context) error {
	k.has = nil
	_, err := k.ask(unix.NFT_MSG_GETTABLE, 0, nl.NewRtAttr(unix.NFTA_TABLE_NAME, nl.ZeroTerminated(tableName)))
	if errors.Is(err, unix.ENOENT) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("look for the nftables table %s %s: %w", k.family, tableName, err)
	}
	return k.run(ctx, func(tx *knftables.Transaction) { tx.Delete(&knftables.Table{}) })
}

// verify fails if another program has removed or emptied the table. The next put then writes all of it.
func (k *kernelTable) verify() error {
	if k.has == nil {
		return nil
	}
	for chain := range k.has.hooks {
		rules, err := k.ask(unix.NFT_MSG_GETRULE, unix.NLM_F_DUMP,
			nl.NewRtAttr(unix.NFTA_RULE_TABLE, nl.ZeroTerminated(tableName)), nl.NewRtAttr(unix.NFTA_RULE_CHAIN, nl.ZeroTerminated(chain)))
		if want := len(k.has.chains[chain]); err == nil && len(rules) != want {
			err = fmt.Errorf("it has %d rules instead of %d", len(rules), want)
		}
		if err != nil {
			k.has = nil
			return fmt.Errorf("nftables chain %s %s %s: %w", k.family, tableName, chain, err)
		}
	}
	return nil
}

func (k *kernelTable) run(ctx context.Context, fill func(*knftables.Transaction)) error {
	ctx, cancel := context.WithTimeout(ctx, nftTimeout)
	defer cancel()
	if k.nft == nil {
		nft, err := knftables.New(k.family, tableName)
		if err != nil {
			return fmt.Errorf("nftables, family %s: %w", k.family, err)
		}
		k.nft = nft
	}
	tx := k.nft.NewTransaction()
	if fill(tx); tx.NumOperations() == 0 {
		return nil
	}
	if err := k.nft.Run(ctx, tx); err != nil {
		return fmt.Errorf("nftables table %s %s: %w", k.family, tableName, err)
	}
	return nil
}

// ask reads by netlink, which costs far less than a run of nft.
func (k *kernelTable) ask(message, flags int, attributes ...*nl.RtAttr) ([][]byte, error) {
	family := uint8(unix.NFPROTO_INET)
	if k.family == knftables.BridgeFamily {
		family = unix.NFPROTO_BRIDGE
	}
	return netdump.Retry(func() ([][]byte, error) {
		request := nl.NewNetlinkRequest(unix.NFNL_SUBSYS_NFTABLES<<8|message, flags)
		request.AddData(&nl.Nfgenmsg{NfgenFamily: family, Version: nl.NFNETLINK_V0})
		for _, a := range attributes {
			request.AddData(a)
		}
		return request.Execute(unix.NETLINK_NETFILTER, 0)
	})
}
