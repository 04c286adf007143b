package extension

// MaxMisplaced limits the names of a Placement.
const MaxMisplaced = 1000

// Placements is the response to LogDirsQuery.Placements.
type Placements struct {
	Topics []Placement `json:"placements"` // not nil
}

// Placement says how a broker assigns groups or transactional ids to the partitions of a
// coordinator's topic. It keeps the partition count that it first saw until it restarts.
type Placement struct {
	Topic      string `json:"topic"`
	Partitions int32  `json:"partitions"` // the topic has this many now
	InUse      int32  `json:"in_use"`     // the count that the broker assigns by

	// Misplaced counts the groups or ids that are stored in a partition which this broker leads, and
	// belong to another one by the topic's present count.
	Misplaced int `json:"misplaced,omitempty"`
	// Names has the first of them that the principal may describe.
	Names []Misplaced `json:"names,omitempty"`
}

// Misplaced is a group or transactional id with the partition that stores it.
type Misplaced struct {
	Name      string `json:"name"`
	Partition int32  `json:"partition"`
}
