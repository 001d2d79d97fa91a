package plan

import (
	"slices"
	"strings"

	"github.com/slipway/slipway/internal/base/sanitize"
)

// Risk is a consequence of a plan that the operator must agree to first.
type Risk struct {
	Name RiskName `json:"name"`
	Text string   `json:"text"` // a sentence without its full stop
	// Subjects are what is at risk, such as names of nodes. A consent covers only the subjects that were shown.
	Subjects []string `json:"subjects,omitempty"`
	// Remedy is set for a risk that --yes does not cover. It says what does.
	Remedy string `json:"remedy,omitempty"`
}

// RiskName identifies a kind of risk. Unlike the text, it stays the same between releases.
type RiskName string

// The kinds of risk.
const (
	AbandonRecovery   RiskName = "abandon-recovery"    // an unfinished recovery of etcd is cancelled
	ChangeChart       RiskName = "change-chart"        // a Helm release loses objects or data
	ChangeEtcd        RiskName = "change-etcd"         // etcd gets another minor version
	ChangeNetwork     RiskName = "change-network"      // the pod network or kube-proxy changes
	ChangePolicies    RiskName = "change-policies"     // policies gain or lose their effect
	ClosePorts        RiskName = "close-ports"         // pods and the cluster's own ports are closed to other machines
	CutPower          RiskName = "cut-power"           // a machine is switched off at once
	DeleteEmptyDirs   RiskName = "delete-empty-dirs"   // a drain deletes what pods keep in emptyDir volumes on disk
	DeleteImages      RiskName = "delete-images"       // the user's images leave the nodes
	DeleteObjects     RiskName = "delete-objects"      // objects are deleted, with all that they own
	DeletePods        RiskName = "delete-pods"         // pods end that no controller creates again
	DestroyCluster    RiskName = "destroy-cluster"     // the cluster is taken off its machines
	DropKeys          RiskName = "drop-keys"           // old keys are no longer accepted
	EmptyVolumes      RiskName = "empty-volumes"       // claims come back without their data
	EvenControlPlanes RiskName = "even-control-planes" // etcd gets an even number of voters
	ExtendCAs         RiskName = "extend-cas"          // the CAs last longer
	HandOver          RiskName = "hand-over"           // kubeadm gets the cluster
	LeaveRunning      RiskName = "leave-running"       // a machine is not shut down with the others
	Maintain          RiskName = "maintain"            // machines run a command, or reboot
	MisnamedArchive   RiskName = "misnamed-archive"    // an archive was taken at another time than its name says
	NoBackup          RiskName = "no-backup"           // the usual backup cannot be taken
	OldKeys           RiskName = "old-keys"            // keys and credentials return that may have been retired
	OlderBackup       RiskName = "older-backup"        // a snapshot, or a machine that has left the file, has later data
	OlderBundle       RiskName = "older-bundle"        // programs are replaced by older builds
	Outage            RiskName = "outage"              // the API or a workload stops for a while
	OverwriteObjects  RiskName = "overwrite-objects"   // objects that others manage, or have changed, are overwritten
	PresumeDead       RiskName = "presume-dead"        // a silent machine counts as switched off
	RebuildEtcd       RiskName = "rebuild-etcd"        // etcd continues from the data of one member
	RecreateObjects   RiskName = "recreate-objects"    // objects come back from an archive
	RemoveMember      RiskName = "remove-member"       // a member leaves etcd
	RemoveNodes       RiskName = "remove-nodes"        // nodes leave the cluster, and their machines are cleaned
	ReplaceKeys       RiskName = "replace-keys"        // new keys are made
	ReplaceOriginal   RiskName = "replace-original"    // a restored copy takes the place of its original
	ReplaceUnfinished RiskName = "replace-unfinished"  // an unfinished operation is given up
	RerunJobs         RiskName = "rerun-jobs"          // Jobs are deleted, and run again
	RestartPrograms   RiskName = "restart-programs"    // control planes restart with another version or other flags
	RestoreData       RiskName = "restore-data"        // etcd's data is replaced by that of an archive
	RevokeAdmin       RiskName = "revoke-admin"        // the administrator's kubeconfigs stop working
	RevokedAccess     RiskName = "revoked-access"      // certificates that were revoked work again
	RollBack          RiskName = "roll-back"           // the cluster, or some workers, return to a former version
	StopCluster       RiskName = "stop-cluster"        // all workloads end, and the machines shut down
	StrandClaims      RiskName = "strand-claims"       // claims lose the only node that has their volumes
	TrustHostKeys     RiskName = "trust-host-keys"     // SSH host keys are accepted from now on
)

// Says returns a list with one risk of this kind. Lists of risks are combined with [slices.Concat].
func (n RiskName) Says(text string, subjects ...string) []Risk {
	return []Risk{{Name: n, Text: text, Subjects: subjects}}
}

// Lists returns one risk whose text is what, followed by the subjects. It returns none if there are no subjects.
func (n RiskName) Lists(what string, subjects []string) []Risk {
	if len(subjects) == 0 {
		return nil
	}
	return n.Says(what+": "+strings.Join(sanitize.Lines(subjects, len(subjects)), ", "), subjects...)
}

// Each returns a risk for each text. A consent then covers only the same text.
func (n RiskName) Each(texts ...string) (risks []Risk) {
	for _, text := range texts {
		risks = append(risks, n.Says(text, text)...)
	}
	return risks
}

// IsAmong reports whether shown has a risk of r's kind, and each of r's subjects under that kind.
func (r Risk) IsAmong(shown []Risk) bool {
	var subjects []string
	found := false
	for _, other := range shown {
		if other.Name == r.Name {
			found, subjects = true, append(subjects, other.Subjects...)
		}
	}
	return found && isSubset(r.Subjects, subjects)
}

// Texts returns the texts of risks.
func Texts(risks []Risk) (texts []string) {
	for _, r := range risks {
		texts = append(texts, r.Text)
	}
	return texts
}

func isSubset(some, all []string) bool {
	return !slices.ContainsFunc(some, func(s string) bool { return !slices.Contains(all, s) })
}
