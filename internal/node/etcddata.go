package node

// EtcdData is what a control plane has of its etcd member's data.
type EtcdData string

// What there can be of it.
const (
	NoEtcdData      EtcdData = ""        // it never had any
	EtcdDataHere    EtcdData = "here"    //
	EtcdDataAside   EtcdData = "aside"   // Slipway has moved it aside
	EtcdDataMissing EtcdData = "missing" // it is gone, or its log is; the disk may not be mounted
	EtcdDataOther   EtcdData = "other"   // what is there belongs to another member, or to a restore that was not finished
)
