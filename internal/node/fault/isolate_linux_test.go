package fault

import (
	"net/netip"
	"testing"
	"time"

	"github.com/google/nftables"

	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/machine"
	"github.com/slipway/slipway/internal/node/nodetest"
)

// TestSever: the rules are there once however often, the kernel forgets by itself what they drop, and nothing is left of them.
func TestSever(t *testing.T) {
	nodetest.UnshareNetwork(t)
	m := nodetest.New(t)
	c, err := nftables.New()
	if err != nil {
		t.Fatal(err)
	}
	c.AddTable(&nftables.Table{Name: "mine", Family: nftables.TableFamilyINet})
	if err := c.Flush(); err != nil {
		t.Fatal(err)
	}
	s := node.IsolateRequest{Peer: netip.MustParseAddr("10.0.0.1"), Port: 22, Address: netip.MustParseAddr("10.0.0.100"), For: time.Hour}
	for range 2 {
		if err := Isolate(m, s); err != nil {
			t.Fatal(err)
		}
	}
	severed := func() (elements, rules int) {
		tables, err := c.ListTables()
		if err != nil {
			t.Fatal(err)
		}
		for _, table := range tables {
			if table.Name != IsolateTable {
				continue
			}
			set, err := c.GetSetByName(table, "severed")
			if err != nil {
				t.Fatal(err)
			}
			all, err := c.GetSetElements(set)
			if err != nil {
				t.Fatal(err)
			}
			elements += len(all)
			for _, name := range []string{"in", "out"} {
				has, err := c.GetRules(table, &nftables.Chain{Name: name})
				if err != nil {
					t.Fatal(err)
				}
				rules += len(has)
			}
		}
		return elements, rules
	}
	if elements, rules := severed(); elements != 3 || rules != 10 {
		t.Errorf("%d elements, %d rules", elements, rules)
	}
	s.For = 100 * time.Millisecond
	if err := Isolate(m, s); err != nil {
		t.Fatal(err)
	}
	for deadline := time.Now().Add(time.Minute); ; time.Sleep(50 * time.Millisecond) {
		elements, rules := severed()
		if rules != 10 {
			t.Fatalf("%d rules", rules)
		}
		if elements == 0 {
			break
		}
		if time.Now().After(deadline) {
			t.Fatalf("long after its time was up the kernel has %d elements", elements)
		}
	}
	for range 2 {
		if err := Reconnect(m); err != nil {
			t.Fatal(err)
		}
	}
	tables, err := c.ListTables()
	if err != nil || len(tables) != 1 || tables[0].Name != "mine" {
		t.Errorf("left are %+v, %v", tables, err)
	}
}

func TestSeverNeedsAWayBack(t *testing.T) {
	if err := Isolate(machine.Machine{}, node.IsolateRequest{For: time.Second}); err == nil {
		t.Error("a machine was cut off for everybody")
	}
}
