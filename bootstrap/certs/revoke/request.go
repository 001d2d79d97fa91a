package revoke

import (
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/pki"
	"github.com/slipway/slipway/pki/access"
)

// Request says whose access ends.
type Request struct {
	Users []string // people
	Nodes []string // workers
	Admin bool
	All   bool // all people in the access list
	Undo  bool // accept the certificates of Nodes again
}

// Parse returns the request for the arguments of the command: "admin", "node/NAME", and people as "NAME" or
// "user/NAME". c is the cluster. With all, the request is for the administrator and all listed people, too.
func Parse(c *config.Cluster, args []string, all, undo bool) (Request, error) {
	r := Request{Admin: all, All: all, Undo: undo}
	for _, arg := range args {
		node, isNode := strings.CutPrefix(strings.Replace(arg, access.NodePrefix, "node/", 1), "node/")
		user, isUser := strings.CutPrefix(arg, "user/")
		switch {
		case arg == "admin" || strings.HasPrefix(arg, access.FirstAdmin):
			r.Admin = true
		case slices.Contains([]string{"system:masters", pki.SuperAdmin, "kubernetes-super-admin"}, arg):
			return r, exit.New(exit.Input, arg+" cannot be revoked: Kubernetes lets the group system:masters pass every check",
				"replace the CA: slipway certs rotate, and then slipway certs rotate --finish")
		case isNode && len(validation.IsDNS1123Subdomain(node)) > 0:
			return r, exit.Errorf(exit.Input, "%q is not the name of a node: expected one such as node/w-1", node)
		case isNode:
			r.Nodes = append(r.Nodes, node)
		case !isUser && slices.ContainsFunc(c.Nodes, func(n config.Node) bool { return n.Name == arg }):
			return r, exit.New(exit.Input, arg+" is the name of a node", "write node/"+arg+", or user/"+arg+" for a person")
		default:
			if err := (pki.User{Name: user}).Validate(); err != nil {
				return r, exit.Errorf(exit.Input, "%w", err).WithRemedy("name a person, admin, or node/NAME")
			}
			r.Users = append(r.Users, user)
		}
	}
	if undo && (r.Admin || len(r.Users) > 0) {
		return r, exit.New(exit.Input, "--undo is only for nodes: other revocations are final",
			"create a new kubeconfig with slipway kubeconfig")
	}
	return r, nil
}

// apply returns list with the changes of r, and describes them. It refuses to revoke a control plane of c.
func (r Request) apply(list access.List, c *config.Cluster, now time.Time) (access.List, *Result, error) {
	result := new(Result)
	users := slices.Clone(r.Users)
	for _, g := range list.Grants {
		if r.All {
			users = append(users, g.User)
		}
		if r.All || slices.Contains(r.Users, g.User) {
			result.Grants++
		}
	}
	for _, name := range r.Nodes {
		switch {
		case r.Undo:
			list, result.Admitted = list.AdmitNode(name, now), append(result.Admitted, access.NodePrefix+name)
		case slices.ContainsFunc(c.ControlPlanes(), func(n config.Node) bool { return n.Name == name }):
			return list, nil, exit.New(exit.Input, name+" is a control plane: it has the CA's key, and can issue any certificate",
				"remove the machine from the cluster, and replace the keys: slipway certs rotate")
		default:
			users = append(users, access.NodePrefix+name)
		}
	}
	slices.Sort(users)
	for _, user := range slices.Compact(users) {
		list, result.Revoked = list.Revoke(user, now), append(result.Revoked, user)
	}
	if r.Admin {
		result.Revoked = append(result.Revoked, list.AdminName())
		list = list.RevokeAdmin(now)
		result.Admin = list.AdminName()
	}
	return list, result, nil
}
