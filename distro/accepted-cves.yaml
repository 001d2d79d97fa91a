# Known CVEs that a release may have. The release notes list them with these reasons. docs/releasing.md says when to add one.
# An entry holds for one CVE, in one module, in the named programs. No entry holds for a CVE that a newer Go fixes.

- id: GO-2026-6238
  module: github.com/cilium/ebpf
  programs: [containerd, containerd-shim-runc-v2]
  date: 2026-12-26
  reason: >-
    The CVE needs crafted BTF data. These programs use the library only to load a device filter that they generate
    themselves, without BTF. The linked code can read BTF only from the running kernel and its vmlinux file. The loader
    for ELF objects is not linked. An image or a pod cannot supply the data.

- id: GO-2025-3521
  module: k8s.io/kubernetes
  programs: [kube]
  date: 2026-12-26
  reason: >-
    The CVE is in gitRepo volumes, and the database lists all versions as affected. The kubelet refuses these volumes
    unless the feature gate GitRepoVolumeDriver is on. It is off by default, and Slipway does not turn it on. From
    Kubernetes 1.36 on, nobody can turn it on. If you turn it on in an older version, the CVE applies to you.

- id: GO-2025-3547
  module: k8s.io/kubernetes
  programs: [kube]
  date: 2026-12-26
  reason: >-
    When a namespace was deleted, its NetworkPolicies could go before its pods. The database lists no fixed version, but
    the namespace controller now deletes the pods first and waits for them (OrderedNamespaceDeletion). From
    Kubernetes 1.34 on, nobody can turn that off.
