package podnetwork

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// recordingPortmap notes its calls. It fails for a pod while there is a file of that name. TestRepair has the real one.
const recordingPortmap = `#!/bin/sh -e
cd "$CNI_PATH"
grep -q '"HostPort":8080'
test ! -e "$CNI_CONTAINERID"
printf '%s %s; ' "$CNI_COMMAND" "$CNI_CONTAINERID" >>calls
[ "$CNI_COMMAND" = DEL ] || nft "table ip cni_hostport { chain prerouting { counter; }; chain output { counter; }
	chain hostports { counter comment \"$CNI_CONTAINERID\"; }; }"
`

func TestHostPortsComeBack(t *testing.T) {
	ownNetwork(t)
	dir := t.TempDir()
	shell(t, "cd "+dir+"; mkdir -p results multus/results")
	h := hostPorts{results: filepath.Join(dir, "results"), portmap: filepath.Join(dir, "portmap"), nftables: true}
	files := map[string]string{h.portmap: recordingPortmap, filepath.Join(h.results, "torn"): `{"HostPort`}
	for id, folder := range map[string]string{"pod-a": "results", "pod-b": "multus/results", "rebooted": "results"} {
		files[filepath.Join(dir, folder, id)] = fmt.Sprintf(`{"containerId": %q, "networkName": "slipway",
			"capabilityArgs": {"portMappings": [{"HostPort": 8080}]},
			"result": {"ips": [{"address": "10.244.9.2/24"}], "interfaces": [{}, {"name": %[1]q}, {}]}}`, id)
	}
	for path, text := range files {
		if err := os.WriteFile(path, []byte(text), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	const both = "DEL pod-a; ADD pod-a; DEL pod-b; ADD pod-b; "
	for _, step := range []struct{ name, script, want string }{
		{"slipway-network starts late", "ip link add pod-a type bridge; ip link add pod-b type bridge", both},
		{"nothing is lost", "", ""},
		{"a flush", "nft flush ruleset", both},
		{"a record is read only once", ": >" + h.results + "/pod-a; nft flush ruleset", both},
		{"a flush, and one call fails", "nft flush ruleset; touch pod-b", "DEL pod-a; ADD pod-a; failed"},
		{"that call is repeated", "rm pod-b", "DEL pod-b; ADD pod-b; "},
		{"pods begin to end", "nft flush chain ip cni_hostport hostports", ""},
		{"a pod has ended", "ip link del pod-a", "DEL pod-a; "},
		{"it is forgotten", "", ""},
	} {
		shell(t, "cd "+dir+"; : >calls; "+step.script)
		err := h.repair(t.Context())
		got := shell(t, "cat "+dir+"/calls")
		if err != nil {
			got += "failed"
		}
		if got != step.want || err != nil && !strings.Contains(err.Error(), "pod-b") {
			t.Fatalf("%s: got %q, want %q: %v", step.name, got, step.want, err)
		}
	}
}
