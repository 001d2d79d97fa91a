package journal

// TakeOverFile is the file in the state directory that holds [TakeOver].
const TakeOverFile = "take-over"

// TakeOver is the journal of taking over a cluster that kubeadm made.
type TakeOver struct {
	Unfinished bool             `json:"unfinished"`
	Replaced   []map[string]any `json:"replaced"` // API objects from before the takeover; none is secret
}
