// Package declaration reads and writes the declaration: the copy of the cluster file that the cluster itself stores. A
// ConfigMap holds it in every cluster that is open for joining. Each machine that slipway init or join made also has a
// local copy in [File].
package declaration
