package fleet

// ForkWithCerts is like [Fleet.Fork], but the new fleet shares the sink and the keys of f. Keys that were read from
// the control planes are not in the state directory, so a plain fork could not load them.
func (f *Fleet) ForkWithCerts() *Fleet {
	fork := f.Fork(f.Sink)
	fork.Certs = f.Certs
	return fork
}
