package firewall

import (
	"fmt"

	"github.com/google/nftables"

	"github.com/slipway/slipway/internal/node/kernel"
	"github.com/slipway/slipway/internal/node/machine"
)

// ruleset reads the kernel's nftables, which also hold the rules of today's iptables. It reads each part once.
type ruleset struct {
	conn     *nftables.Conn
	chains   []*nftables.Chain
	rules    map[*nftables.Chain][]*nftables.Rule
	elements map[string][]nftables.SetElement // by family, table and name of the set
}

// readRuleset lists the chains. There are none while the kernel has not loaded nftables.
func readRuleset(m machine.Machine) (*ruleset, error) {
	r := &ruleset{rules: map[*nftables.Chain][]*nftables.Rule{}, elements: map[string][]nftables.SetElement{}}
	k, err := kernel.Current(m)
	if err != nil || k.Modular && !k.Has("nf_tables") {
		return r, err
	}
	if r.conn, err = nftables.New(); err == nil {
		r.chains, err = r.conn.ListChains()
	}
	if err != nil {
		return nil, fmt.Errorf("list the chains of nftables: %w", err)
	}
	return r, nil
}

func (r *ruleset) rulesOf(chain *nftables.Chain) (_ []*nftables.Rule, err error) {
	if _, read := r.rules[chain]; !read {
		if r.rules[chain], err = r.conn.GetRules(chain.Table, chain); err != nil {
			delete(r.rules, chain)
			return nil, fmt.Errorf("read the nftables chain %s: %w", chainName(chain), err)
		}
	}
	return r.rules[chain], nil
}

func (r *ruleset) elementsOf(t *nftables.Table, set string) (_ []nftables.SetElement, err error) {
	key := fmt.Sprint(t.Family, " ", t.Name, " ", set)
	if _, read := r.elements[key]; !read {
		if r.elements[key], err = r.conn.GetSetElements(&nftables.Set{Table: t, Name: set}); err != nil {
			delete(r.elements, key)
		}
	}
	return r.elements[key], err
}

// sibling returns the chain of that name in the table of c, or nil.
func (r *ruleset) sibling(c *nftables.Chain, name string) *nftables.Chain {
	for _, other := range r.chains {
		if other.Name == name && other.Table.Name == c.Table.Name && other.Table.Family == c.Table.Family {
			return other
		}
	}
	return nil
}

// chainName returns family, table and chain, as the nft program takes them.
func chainName(c *nftables.Chain) string {
	family := map[nftables.TableFamily]string{
		nftables.TableFamilyIPv4: "ip", nftables.TableFamilyIPv6: "ip6", nftables.TableFamilyINet: "inet",
	}[c.Table.Family]
	return family + " " + c.Table.Name + " " + c.Name
}
