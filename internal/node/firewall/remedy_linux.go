package firewall

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
)

// acceptCommand returns the shell command that lets the packets of o, of one family, pass a base chain. chain is as
// [chainName] returns it. A chain of iptables gets a command of iptables, which cannot read all rules that nft writes.
func acceptCommand(chain string, o opening, is4 bool) string {
	peers := slices.DeleteFunc(slices.Clone(o.peers), func(p netip.Prefix) bool { return !p.IsValid() || p.Addr().Is4() != is4 })
	addresses := strings.Join(formatPrefixes(peers), ",")
	end := map[bool]string{true: "d", false: "s"}[o.toPeers]
	protocol := o.flow.Protocol
	if protocol != "" && len(o.flow.Ports) == 0 {
		protocol = fmt.Sprint(protocolNumber(protocol))
	}
	words := strings.Fields(chain)
	if words[0] != "inet" && slices.Contains([]string{"PREROUTING", "INPUT", "FORWARD", "OUTPUT"}, words[2]) {
		command := fmt.Sprintf("%stables -t %s -I %s -%s %s", words[0], words[1], words[2], end, addresses)
		if protocol != "" {
			command += " -p " + protocol
		}
		if len(o.flow.Ports) > 0 {
			command += " -m multiport --dports " + strings.Join(formatPorts(o.flow.Ports, ":"), ",")
		}
		return command + " -j ACCEPT"
	}
	rule := fmt.Sprintf("insert rule %s %s %saddr { %s }", chain, map[bool]string{true: "ip", false: "ip6"}[is4], end, addresses)
	if len(o.flow.Ports) > 0 {
		rule += fmt.Sprintf(" %s dport { %s }", protocol, strings.Join(formatPorts(o.flow.Ports, "-"), ","))
	} else if protocol != "" {
		rule += " meta l4proto " + protocol
	}
	return formatCommands([][]string{{"nft", rule + " accept"}})[0]
}

// formatCommands returns each command as a line for a shell.
func formatCommands(commands [][]string) (out []string) {
	for _, command := range commands {
		words := slices.Clone(command)
		for i, word := range words {
			if strings.Contains(word, " ") {
				words[i] = "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
			}
		}
		out = append(out, strings.Join(words, " "))
	}
	return out
}
