package kubeadm

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/config/flagfile"
	"github.com/slipway/slipway/internal/config/kubeflags"
)

// essentialFlag matches the flags without which stored data, tokens or the cluster's addresses would be lost.
var essentialFlag = regexp.MustCompile(`^(encryption-provider-config|etcd-prefix|etcd-servers-overrides|` +
	`service-account-(issuer|key-file|signing-.*)|cluster-signing-.*-file|client-ca-file|cluster-cidr|` +
	`service-cluster-ip-range|name|data-dir|wal-dir)$`)

// compareFlags judges each flag of p that differs from kubeadm's own. all is the same program on all control planes.
func (r *reading) compareFlags(p program, all []program) {
	stock := kubeadmFlags(r, p.name, p.node)
	for _, flag := range slices.Sorted(maps.Keys(stock)) {
		if _, has := p.flags[flag]; !has && flag[0] != '?' && !isReplacedByFile(p, flag) {
			r.lose(p.node.Name, p.name+"."+flag, "Slipway sets it as kubeadm does", "this flag of kubeadm's was removed")
		}
	}
	for _, flag := range slices.Sorted(maps.Keys(p.flags)) {
		value := p.flags[flag]
		own, isStock := stock[flag]
		if !isStock {
			own, isStock = stock["?"+flag]
		}
		if isStock && (own == "*" || sameItems(own, canonicalPath(value))) {
			continue
		}
		agreed := !slices.ContainsFunc(all, func(o program) bool { return o.flags[flag] != value })
		kept, remedy := r.keepFlag(p, all, flag, agreed)
		if kept {
			continue
		}
		if !agreed {
			remedy = "the control planes differ, and a cluster file sets the same for all. " + remedy
		}
		if what := "it is " + showFlag(flag, value); essentialFlag.MatchString(flag) ||
			p.name+" "+flag == layout.APIServer+" secure-port" ||
			flag == "etcd-servers" && !isLocalEtcd(value, r.cluster.ControlPlanes()) {
			if isStock {
				remedy = "set it back to " + own + ", as kubeadm does by itself"
			}
			r.add(p.node.Name, Finding{What: fmt.Sprintf("%s has --%s=%s, without which the cluster would not be the same",
				p.name, flag, showFlag(flag, value)), Remedy: remedy, Refused: true})
		} else {
			r.lose(p.node.Name, p.name+"."+flag, remedy, "%s", what)
		}
	}
	if p.name == layout.APIServer {
		r.tell("the API servers answer requests without credentials only for their health and for cluster-info, " +
			"write an audit log, and have the admission plugin NodeRestriction")
	}
	if p.name == layout.ControllerManager {
		r.tell("the Leases of the controller manager and the scheduler last 30 seconds instead of 15, unless you have set their timing")
	}
}

// isReplacedByFile reports whether p lacks a flag of kubeadm's because a file takes its place.
func isReplacedByFile(p program, flag string) bool {
	return flag == "authorization-mode" && p.flags[flagfile.Authorization] != ""
}

// isLocalEtcd reports whether each of the comma-separated URLs leads to a member on a control plane.
func isLocalEtcd(urls string, planes []config.Node) bool {
	return !slices.ContainsFunc(strings.Split(urls, ","), func(url string) bool {
		return !slices.ContainsFunc(planes, func(n config.Node) bool {
			host, loopback := urlHosts(n)
			return strings.HasPrefix(url, "https://"+host+":") || strings.HasPrefix(url, "https://"+loopback+":")
		})
	})
}

func showFlag(flag, value string) string {
	if mayBeSecret(flag, value) {
		return show(flag, value)
	}
	return value
}

// sameItems reports whether two comma-separated lists have the same items. True and true are the same.
func sameItems(a, b string) bool {
	if on, err := strconv.ParseBool(b); err == nil && a == strconv.FormatBool(on) {
		return true
	}
	return hasItems(a, b) && hasItems(b, a)
}

// hasItems reports whether the comma-separated list has all items of part.
func hasItems(list, part string) bool {
	return kubeflags.MergeLists(list, part) == kubeflags.MergeLists(list, "")
}

// keepFlag writes a flag of p into the cluster file, if the file can say it and all control planes agree. It reports
// whether [reading.file] has the flag, and otherwise what the operator can do.
func (r *reading) keepFlag(p program, all []program, flag string, agreed bool) (kept bool, remedy string) {
	value, file := p.flags[flag], r.file()
	set := func(change func(*config.Cluster)) {
		if agreed && r.isValid(change) {
			change(&r.cluster)
		}
	}
	switch p.name + " " + flag {
	case layout.APIServer + " service-node-port-range":
		set(func(c *config.Cluster) { c.Network.NodePorts = value })
		return file.Network.NodePorts == value, "see network { node_ports }"
	case layout.APIServer + " authorization-mode": // Slipway adds the modes whose files it is given
		modes := "Node,RBAC"
		for mode, fileFlag := range map[string]string{"Webhook": flagfile.AuthorizationWebhook, "ABAC": flagfile.AuthorizationPolicy} {
			if p.flags[fileFlag] != "" {
				modes += "," + mode
			}
		}
		return sameItems(modes, value), "Node and RBAC authorize every request"
	case layout.APIServer + " audit-policy-file":
		return r.keepAuditPolicy(all)
	case "etcd quota-backend-bytes":
		n, err := strconv.ParseInt(value, 10, 64)
		if err == nil && n%(1<<30) == 0 {
			set(func(c *config.Cluster) { c.Etcd.QuotaBytes = n })
		}
		return file.Etcd.QuotaBytes == n, "see etcd { quota_gib }, which takes 2 to 8 whole GiB"
	case "etcd listen-metrics-urls": // a machine's own address holds on no other machine
		host, loopback := urlHosts(p.node)
		own := fmt.Sprintf("http://%[2]s:%[1]d,http://%[3]s:%[1]d", layout.EtcdMetricsPort, loopback, host)
		if hasItems(own, value) {
			r.tell("etcd serves its metrics on the control planes' addresses, and will serve them on all addresses")
			value, agreed = fmt.Sprint("http://0.0.0.0:", layout.EtcdMetricsPort), true
		}
	}
	if slices.Contains(flagfile.Flags(p.name), flag) {
		return r.keepFile(p, all, flag)
	}
	if mayBeSecret(flag, value) {
		return false, "every node can read the cluster's declaration, so it cannot hold this value"
	}
	flags := map[string]map[string]string{p.name: {flag: value}}
	if remedy = r.objection(func(c *config.Cluster) { c.Flags, c.Files = flags, r.cluster.Files }); remedy != "" {
		return false, remedy
	}
	if agreed {
		if r.cluster.Flags == nil {
			r.cluster.Flags = map[string]map[string]string{}
		}
		maps.Copy(flags[p.name], r.cluster.Flags[p.name])
		r.cluster.Flags[p.name] = flags[p.name]
	}
	will, has := file.Flags[p.name][flag]
	if flag == "enable-admission-plugins" {
		will += ",NodeRestriction"
	}
	return has && (will == value || kubeflags.IsAdditive(flag) && hasItems(will, value)),
		fmt.Sprintf("keep it with component %q { flags = { %s = %q } }", p.name, flag, value)
}
