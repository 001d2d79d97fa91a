package journal

// TakeOverFile keeps that a cluster is being taken over, until that is finished, and what was there before.
const TakeOverFile = "take-over"

// TakeOver is what is kept of it.
type TakeOver struct {
	Unfinished bool             `json:"unfinished"`
	Replaced   []map[string]any `json:"replaced"` // objects of the API as they were, none of them secret
}
