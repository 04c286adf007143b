package groups

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"barnabas/config/textfile"
	"barnabas/tools/cluster"
	"barnabas/tools/kafka/cli"
	"barnabas/tools/plan"
)

// existing splits topics into those that exist and those that do not.
func (a streamsApplication) existing(topics []string) (found, missing []string) {
	for _, topic := range topics {
		if slices.Contains(a.topics, topic) {
			found = append(found, topic)
		} else {
			missing = append(missing, topic)
		}
	}
	return found, missing
}

// resetOffsets sets the offsets of input and intermediate topics. complete is false if one does not
// exist.
func (a streamsApplication) resetOffsets() (complete bool, err error) {
	out := a.cmd.Stdout
	if a.input == nil && a.intermediate == nil {
		fmt.Fprintln(out, "No input or intermediate topics specified. Skipping seek.")
		return true, nil
	}
	if a.input != nil {
		fmt.Fprintf(out, "Reset-offsets for input topics %s\n", cli.JavaList(a.input))
	}
	if a.intermediate != nil {
		fmt.Fprintf(out, "Seek-to-end for intermediate topics %s\n", cli.JavaList(a.intermediate))
	}
	input, missingInput := a.existing(a.input)
	intermediate, missingIntermediate := a.existing(a.intermediate)
	intermediate = slices.DeleteFunc(intermediate, func(topic string) bool { return slices.Contains(input, topic) })
	if missingInput != nil {
		fmt.Fprintf(out, "Following input topics are not found, skipping them\nTopic: %s\n", strings.Join(missingInput, "\nTopic: "))
	}
	if missingIntermediate != nil {
		fmt.Fprintf(out, "Following intermediate topics are not found, skipping them\nTopic:%s\n", strings.Join(missingIntermediate, "\nTopic:"))
	}
	complete = missingInput == nil && missingIntermediate == nil
	if input == nil && intermediate == nil {
		return complete, nil
	}
	to, err := a.inputOffsets(input)
	if err != nil {
		return false, err
	}
	ends, err := a.intermediateOffsets(intermediate)
	if err != nil {
		return false, err
	}
	maps.Copy(to, ends)
	if !a.dryRun {
		if err := a.cluster.Commit(a.ctx, a.id, to); err != nil {
			return false, err
		}
	}
	fmt.Fprintln(out, "Done.")
	return complete, nil
}

// inputOffsets computes and prints the new offsets of the input topics.
func (a streamsApplication) inputOffsets(topics []string) (map[plan.Partition]int64, error) {
	to := map[plan.Partition]int64{}
	if len(topics) == 0 {
		return to, nil
	}
	partitions, err := a.cluster.Scope(a.ctx, topics)
	if err != nil {
		return nil, badReset(err)
	}
	fmt.Fprintf(a.cmd.Stdout, "Following input topics offsets will be reset to (for consumer group %s)\n", a.id)
	reset, err := a.readReset()
	if err == nil {
		to, err = a.newOffsets(reset, partitions)
	}
	if err != nil {
		if a.set.Has("from-file") || a.set.Has("to-datetime") {
			fmt.Fprintln(a.cmd.Stderr, "ERROR: Resetting offsets failed.")
		}
		return nil, badReset(err)
	}
	for _, p := range partitions {
		fmt.Fprintf(a.cmd.Stdout, "Topic: %s Partition: %d Offset: %d\n", p.Topic, p.ID, to[p])
	}
	return to, nil
}

// readReset reads the reset scenario of the input topics. The default is the earliest offsets.
func (a streamsApplication) readReset() (cluster.Reset, error) {
	if a.reset != nil {
		return *a.reset, nil
	}
	file, err := resetFile(a.set, a.id)
	if err != nil {
		return cluster.Reset{}, err
	}
	reset, _, err := parseReset(a.set, file[a.id])
	return reset, err
}

// newOffsets computes the new offsets of all partitions of the input topics.
func (a streamsApplication) newOffsets(reset cluster.Reset, partitions []plan.Partition) (map[plan.Partition]int64, error) {
	var committed map[plan.Partition]int64
	switch reset.Mode {
	case cluster.ToGiven:
		if given := cluster.PartitionsOf(reset.Given); !slices.Equal(given, partitions) {
			return nil, &cli.ArgumentError{Reason: fmt.Sprintf("The file has offsets of [%s], "+
				"but the input topics have the partitions [%s]", textfile.List(given, ", "), textfile.List(partitions, ", "))}
		}
	case cluster.ToTime:
		later, failed, err := a.cluster.Offsets(a.ctx, partitions, reset.Number)
		if err != nil {
			return nil, err
		}
		for _, p := range partitions {
			if _, there := later[p]; !there && failed[p] == nil {
				fmt.Fprintf(a.cmd.Stdout, "Partition %d from topic %s is empty, without a committed record. "+
					"Falling back to latest known offset.\n", p.ID, p.Topic)
			}
		}
	case cluster.ShiftBy:
		var err error
		if committed, err = a.positions(partitions); err != nil {
			return nil, err
		}
	}
	to, clamped, err := a.cluster.NewOffsets(a.ctx, reset, partitions, committed)
	for _, c := range clamped {
		how := "lower than earliest"
		if c.Asked > c.Set {
			how = "higher than latest"
		}
		fmt.Fprintf(a.cmd.Stdout, "New offset (%d) is %s offset. Value will be set to %d\n", c.Asked, how, c.Set)
	}
	return to, err
}

// positions returns where a member would start: at the committed offset, or by auto.offset.reset.
func (a streamsApplication) positions(partitions []plan.Partition) (map[plan.Partition]int64, error) {
	at, err := a.cluster.Committed(a.ctx, a.id)
	if err != nil {
		return nil, err
	}
	uncommitted := slices.DeleteFunc(slices.Clone(partitions), func(p plan.Partition) bool { _, there := at[p]; return there })
	start := cluster.ToLatest
	if a.props["auto.offset.reset"] == "earliest" {
		start = cluster.ToEarliest
	}
	starts, _, err := a.cluster.NewOffsets(a.ctx, cluster.Reset{Mode: start}, uncommitted, nil)
	maps.Copy(at, starts)
	return at, err
}

// intermediateOffsets are the ends of the intermediate topics.
func (a streamsApplication) intermediateOffsets(topics []string) (map[plan.Partition]int64, error) {
	if len(topics) == 0 {
		return nil, nil
	}
	partitions, err := a.cluster.Scope(a.ctx, topics)
	if err != nil {
		return nil, badReset(err)
	}
	fmt.Fprintf(a.cmd.Stdout, "Following intermediate topics offsets will be reset to end (for consumer group %s)\n", a.id)
	for _, p := range partitions {
		fmt.Fprintf(a.cmd.Stdout, "Topic: %s\n", p.Topic)
	}
	ends, _, err := a.cluster.NewOffsets(a.ctx, cluster.Reset{Mode: cluster.ToLatest}, partitions, nil)
	return ends, badReset(err)
}
