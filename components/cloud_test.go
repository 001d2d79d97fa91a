package components

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/slipway/slipway/distro/kube/bmc"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/config"
)

func TestOnlyTheOriginalsControlPlanesKnowBMCs(t *testing.T) {
	in := load(t, "vip")
	in.Logins.BMCs = map[string]bmc.BMC{"w-1": {Address: "bmc.example.com", Password: "calvin"}}
	if f := in.state(t, "cp-1")["file "+bmcFile].File; f == nil || !f.Secret || f.Mode != 0o600 || !strings.Contains(string(f.Content), "calvin") {
		t.Errorf("a control plane has %+v", f)
	}
	if _, there := in.state(t, "w-1")["file "+bmcFile]; there {
		t.Error("a worker has the passwords")
	}
	in.Copy = true
	if _, there := in.state(t, "cp-1")["file "+bmcFile]; there {
		t.Error("a copy could switch the original's machines")
	}
}

func TestNodesWaitOnlyForAControllerThatExists(t *testing.T) {
	in := load(t, "vip")
	for _, in.Cluster.Cloud = range []config.Cloud{config.OwnCloud, config.ExternalCloud, config.NoCloud} {
		objects, err := in.Objects()
		if err != nil {
			t.Fatal(err)
		}
		made, _ := json.Marshal(objects)
		retired, _ := json.Marshal(in.RetiredObjects())
		own := in.Cluster.Cloud == config.OwnCloud
		got := fmt.Sprint(strings.Contains(string(made), CloudController), strings.Contains(string(retired), CloudController),
			strings.Contains(string(in.file(t, "w-1", layout.KubeletConfig)), UninitializedTaint),
			strings.Contains(string(in.file(t, "w-1", layout.Units+"/kubelet.service")), "--cloud-provider=external"))
		if want := fmt.Sprint(own, !own, own, in.Cluster.Cloud == config.ExternalCloud); got != want {
			t.Errorf("%s: made, retired, taint, flag: %s, want %s", in.Cluster.Cloud, got, want)
		}
	}
}
