package layout

// Agents is the directory of the slipway binaries on a machine. Each is named after its digest.
const Agents = Home + "/bin"

// AgentFallbacks returns the directories that hold the slipway binaries if [Agents] is mounted noexec, in the order of
// preference. Agents then has symbolic links to them, so the path of a binary is the same on every machine.
func AgentFallbacks() []string {
	return []string{"/opt/slipway-agent", "/usr/local/lib/slipway-agent", "/etc/slipway-agent"}
}
