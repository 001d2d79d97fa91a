package node

// EtcdDataState says whether a control plane still has the data of its etcd member.
type EtcdDataState string

// The values of [EtcdDataState].
const (
	NoEtcdData      EtcdDataState = ""        // the machine never had any
	EtcdDataPresent EtcdDataState = "here"    // // the data is in its place
	EtcdDataAside   EtcdDataState = "aside"   // Slipway has moved it aside
	EtcdDataMissing EtcdDataState = "missing" // the data or its log is gone; the disk may not be mounted
	EtcdDataForeign EtcdDataState = "other"   // the data is another member's, or from an unfinished restore
)
