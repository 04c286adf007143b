package mirrorstate

// Drill is a test on a writable copy. It runs while its topic is Promoting. Once that is Following
// again, the Drill stays until the groups' offsets are put back.
type Drill struct {
	// Offsets has what each group had committed before. Replicas do not get it.
	Offsets map[string][]SavedOffset `json:"offsets,omitempty"`
	// Configs has the topic's overrides of topiccopy.WithDefaults from before. It is nil if 1.2.0 began the drill.
	Configs map[string]string `json:"configs,omitzero"`
}

// SavedOffset has short keys, so that tens of thousands fit in a znode.
type SavedOffset struct {
	Partition int32  `json:"p"`
	Offset    int64  `json:"o"`
	Metadata  string `json:"m,omitempty"`
	Share     bool   `json:"s,omitempty"`
}

// Epochs are the leader epochs from From up to, but without, To.
type Epochs struct {
	From int32 `json:"from"`
	To   int32 `json:"to"`
}

// Has reports whether an epoch is among them.
func (e Epochs) Has(epoch int32) bool { return e.From <= epoch && epoch < e.To }

// InDrill reports whether a drill is running. t may be nil.
func (t *Topic) InDrill() bool { return t != nil && t.Drill != nil && t.State == Promoting }

// EndsDrill reports whether groups may still have the offsets of a drill that has ended.
func (t *Topic) EndsDrill() bool { return t.Drill != nil && t.State == Following }
