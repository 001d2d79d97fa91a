package migrate

import "encoding/json"

// UnsignedBackup is the first format of backups. It has no signature, and its manifest has no checksums of the cluster
// file and the keys. Instead, the encrypted keys hold the checksum of the manifest.
const UnsignedBackup = 1

// ClearBackup is the second format of backups. As in the first, only the keys are encrypted: the cluster file, the
// snapshot and the whole manifest are in clear.
const ClearBackup = 2

// AccessList reports whether text is an access list from before lists had a MAC, and returns it with today's fields. It
// still lacks the MAC.
func AccessList(text []byte) (_ []byte, isEarly bool) {
	var list struct {
		Format  int              `json:"format"`
		Grants  json.RawMessage  `json:"grants,omitempty"`
		Denials []map[string]any `json:"denials,omitempty"`
		Admin   json.RawMessage  `json:"admin,omitempty"`
		MAC     []byte           `json:"mac,omitempty"`
	}
	if json.Unmarshal(text, &list) != nil || list.Format != 1 || list.MAC != nil {
		return text, false
	}
	for _, denial := range list.Denials {
		if denial["removed"] == true { // nobody has noted whether the machine has kept its key
			denial["uncleaned"] = true
		}
	}
	migrated, err := json.Marshal(list)
	return migrated, err == nil
}

// Object names an object of the Kubernetes API.
type Object struct{ APIVersion, Kind, Namespace, Name string }

// FormerObjects returns the objects that earlier versions have applied, and that have other names today. They come back
// with the data of a backup. The former pod network would compete with today's.
func FormerObjects() []Object {
	const rbac, admission, system = "rbac.authorization.k8s.io/v1", "admissionregistration.k8s.io/v1", "kube-system"
	return []Object{
		{"apps/v1", "DaemonSet", system, "flannel"},
		{"v1", "ConfigMap", system, "flannel"},
		{"v1", "ServiceAccount", system, "flannel"},
		{rbac, "ClusterRoleBinding", "", "flannel"},
		{rbac, "ClusterRole", "", "flannel"},
		{admission, "ValidatingAdmissionPolicyBinding", "", "slipway-flannel"},
		{admission, "ValidatingAdmissionPolicy", "", "slipway-flannel"},
		{rbac, "RoleBinding", system, "slipway:issued-certificates"},
		{rbac, "Role", system, "slipway:issued-certificates"},
		{"apps/v1", "Deployment", system, "kubelet-approver"},
	}
}
