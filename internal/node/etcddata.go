package node

// EtcdData says whether a control plane still has the data of its etcd member.
type EtcdData string

// The values of [EtcdData].
const (
	NoEtcdData      EtcdData = ""        // the machine never had any
	EtcdDataHere    EtcdData = "here"    // // the data is in its place
	EtcdDataAside   EtcdData = "aside"   // Slipway has moved it aside
	EtcdDataMissing EtcdData = "missing" // the data or its log is gone; the disk may not be mounted
	EtcdDataOther   EtcdData = "other"   // the data is another member's, or from an unfinished restore
)
