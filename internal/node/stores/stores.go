// Package stores finds damage in the files in which a machine's programs keep their state, and moves those files aside so
// that they are made anew. Package etcddata does that for etcd, whose data cannot be made anew.
//
// These stores are left out, because their damage stops nothing: the kubelet's checkpoint of device plugins, the cached
// results of CNI plugins, and the copy of the cluster's record. Addresses of pods are kept in /run. Certificates and the
// access list are resources, which are compared with the state. Blobs are checked when they are read.
package stores
