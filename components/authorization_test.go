package components

import (
	"strings"
	"testing"
	"time"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/config/flagfile"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/pki/access"
)

// TestOperatorsAuthorizers: they go into the file that the denials are put in front of, and never into flags.
func TestOperatorsAuthorizers(t *testing.T) {
	for flag, c := range map[string]struct{ text, want string }{
		flagfile.AuthorizationWebhook: {"clusters: [{name: a, cluster: {server: 'https://mine'}}]", "authorizedTTL: 7s"},
		flagfile.AuthorizationPolicy:  {"{}", "type: ABAC"},
		flagfile.Authorization: {"apiVersion: apiserver.config.k8s.io/v1\nkind: AuthorizationConfiguration\n" +
			"authorizers: [{type: RBAC, name: mine}, {type: Node, name: node}]", "name: mine"},
	} {
		in := load(t, "vip")
		in.Cluster.Flags = map[string]map[string]string{layout.APIServer: {"authorization-webhook-cache-authorized-ttl": "7s"}}
		in.Cluster.AddFile(layout.APIServer, flag, config.FlagFile{})
		in.FlagFiles.Add(layout.APIServer, flag, flagfile.File{Content: []byte(c.text)})
		state := in.state(t, "cp-1")
		text, err := access.List{}.Authorization(state["file "+access.AuthorizersPath].File.Content)
		if err != nil || !strings.Contains(string(text), c.want) {
			t.Errorf("%s: %v\n%s", flag, err, text)
		}
		manifest := string(state[string(node.StaticPodID(layout.APIServer))].File.Content)
		if !strings.Contains(manifest, "--authorization-config="+access.AuthorizationPath) || strings.Contains(manifest, "--authorization-webhook") {
			t.Errorf("%s:\n%s", flag, manifest)
		}
	}
}

func TestRevocationChangesNoManifest(t *testing.T) {
	in, id := load(t, "vip"), string(node.StaticPodID(layout.APIServer))
	before := string(in.state(t, "cp-1")[id].File.Content)
	in.Certs = in.Certs.Clone()
	in.Certs.Access = in.Certs.Access.Revoke("alice", time.Now()).RevokeAdmin(time.Now())
	if string(in.state(t, "cp-1")[id].File.Content) != before {
		t.Error("an apply after a revocation would restart the API server")
	}
}
