package components

import (
	"slices"
	"strconv"

	admission "k8s.io/api/admissionregistration/v1"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/slipway/slipway/distro/kube/nodesummary"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/config"
)

// confineProvisioner limits the provisioner's token to the volumes' directories. The token may create pods and
// PersistentVolumes, and either could otherwise mount any file of any node.
func (in *Input) confineProvisioner() []runtime.Object {
	return slices.Concat(in.confineHelperPods().objects(), in.confineVolumes().objects(), in.keepVolumesOffControlPlanes().objects())
}

// confineHelperPods accepts only the pod that upstream's createHelperPod makes from volumesConfig. It mounts one of the
// directories itself, and nothing below: pods can put symbolic links there.
func (in *Input) confineHelperPods() admissionPolicy {
	return admissionPolicy{
		name: layout.VolumeHelperPolicy, resources: []string{"pods"}, operations: []admission.OperationType{admission.Create},
		namespace: VolumesNamespace, appliesIf: fromServiceAccount(VolumesNamespace, provisioner),
		variables: []admission.Variable{
			{Name: "directories", Expression: celList(in.volumesDirectories())},
			{Name: "formerDirectories", Expression: "[]"}, // kube.Client fills it in from the existing volumes
			{Name: "c", Expression: `object.spec.containers[0]`},
			{Name: "allowed", Expression: `variables.directories + (variables.c.args[7] == "delete" ? variables.formerDirectories : [])`},
		},
		rules: []admission.Validation{
			require("the provisioner may create only its helper pod",
				`size(object.spec.containers) == 1 && !has(object.spec.initContainers) && !has(object.spec.resourceClaims)`,
				`!has(object.spec.hostNetwork) && !has(object.spec.hostPID) && !has(object.spec.hostIPC)`,
				`object.spec.serviceAccountName == "`+volumesHelper+`" && object.spec.?nodeName.orValue("") != ""`,
				`variables.c.image == `+strconv.Quote(in.ref(provisioner))+` && variables.c.command == ["`+volumesHelperPath+`"]`,
				`size(variables.c.args) == 8 && [0, 2, 4, 6].map(i, variables.c.args[i]) == ["-p", "-s", "-m", "-a"]`,
				`variables.c.args[7] in ["create", "delete"]`,
				`!has(variables.c.securityContext) && !has(variables.c.lifecycle) && !has(variables.c.ports)`,
				`!has(variables.c.livenessProbe) && !has(variables.c.readinessProbe) && !has(variables.c.startupProbe)`),
			require("the helper pod may mount only the directory of volumes",
				`size(object.spec.volumes) == 1 && size(variables.c.volumeMounts) == 1`,
				`variables.allowed.exists(d, object.spec.volumes[0].?hostPath.path.orValue("") == d + "/" && variables.c.volumeMounts[0].mountPath == d + "/")`),
		},
	}
}

// confineVolumes lets the provisioner create only volumes in their own folders, and change only its own volumes.
func (in *Input) confineVolumes() admissionPolicy {
	return admissionPolicy{
		name: "slipway-volumes", resources: []string{"persistentvolumes"},
		operations: []admission.OperationType{admission.Create, admission.Update, admission.Delete},
		appliesIf:  fromServiceAccount(VolumesNamespace, provisioner),
		variables: []admission.Variable{
			{Name: "path", Expression: `object.spec.?local.path.or(object.spec.?hostPath.path).orValue("")`},
			{Name: "folder", Expression: `variables.path.substring(variables.path.lastIndexOf("/") + 1)`},
		},
		rules: []admission.Validation{
			require("the provisioner may change only its own volumes",
				`oldObject == null || oldObject.metadata.?annotations[?"pv.kubernetes.io/provisioned-by"].orValue("") == "`+layout.LocalProvisioner+`"`),
			require("the provisioner may create only volumes in the directory of volumes",
				`oldObject != null || variables.folder.startsWith(object.metadata.name + "_") && `+
					celList(in.volumesDirectories())+`.exists(d, variables.path == d + "/" + variables.folder)`),
		},
	}
}

// keepVolumesOffControlPlanes refuses new volumes on a control plane with the usual taint, unless its block names a
// directory. Volumes have no size limit, so one could fill the disk of etcd. Existing volumes can be used and deleted.
func (in *Input) keepVolumesOffControlPlanes() admissionPolicy {
	var asked []string
	for _, n := range in.Cluster.Nodes {
		if n.Role == config.ControlPlane && n.Volumes != "" {
			asked = append(asked, n.Name)
		}
	}
	return withNodeList(nodesummary.TaintedControlPlanes, admissionPolicy{
		name: "slipway-volume-nodes", resources: []string{"pods"}, operations: []admission.OperationType{admission.Create},
		namespace: VolumesNamespace, appliesIf: fromServiceAccount(VolumesNamespace, provisioner),
		variables: []admission.Variable{
			{Name: "node", Expression: `object.spec.?nodeName.orValue("")`},
			{Name: "exempt", Expression: `variables.node in ` + celList(asked) + ` || object.spec.containers[0].?args[?7].orValue("") == "delete"`},
		},
		rules: []admission.Validation{
			require(`a volume on a control plane could fill the disk of etcd. To allow it, write volumes = "DIRECTORY" in the node's block of the cluster file`,
				`variables.exempt || !(variables.node in variables.nodeList)`),
			requireNodeListUnless(`variables.exempt`),
		},
	})
}
