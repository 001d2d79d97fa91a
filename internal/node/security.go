package node

// SecurityModules describes the machine's mandatory access control.
type SecurityModules struct {
	SELinux   bool `json:"selinux,omitempty"`   // SELinux has a policy, and is enforcing or permissive
	Enforcing bool `json:"enforcing,omitempty"` // SELinux denies what its policy does not allow
	// RuntimeDomain is the policy's domain for a container runtime: [RedHatRuntimeDomain], [ReferenceRuntimeDomain],
	// or "" if the policy knows no containers.
	RuntimeDomain string `json:"runtimeDomain,omitempty"`
	// MissingTools are the programs that Slipway needs for SELinux and does not find.
	MissingTools []string `json:"missingTools,omitempty"`
	// NoAppArmorParser is set if AppArmor is on, and containerd would not find apparmor_parser.
	NoAppArmorParser bool `json:"noAppArmorParser,omitempty"`
}

// The SELinux domains of a container runtime.
const (
	RedHatRuntimeDomain    = "container_runtime_t" // in container-selinux
	ReferenceRuntimeDomain = "dockerd_t"           // in the reference policy, which Debian has
)

// SELinuxModule is a resource for a module of the SELinux policy.
type SELinuxModule struct {
	Name string `json:"name"`
	CIL  string `json:"cil"` // the source, in the Common Intermediate Language
}
