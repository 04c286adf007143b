package fetcher

import (
	"fmt"
	"strconv"
	"strings"
)

// versions holds the request versions and features that inter.broker.protocol.version selects. A
// follower does not negotiate: the config says what every broker of the cluster understands.
type versions struct {
	fetch       int16
	listOffsets int16
	epochs      int16 // OffsetForLeaderEpoch
	epochLookup bool  // from IBP 0.11.0-IV2: leaders serve OffsetForLeaderEpoch
	// truncateOnFetch is set from IBP 2.7-IV1 on: Fetch requests carry the last fetched epoch, and
	// responses the diverging epoch (KIP-595).
	truncateOnFetch bool
}

// ibp is an inter.broker.protocol.version: a release and its -IV number.
type ibp struct{ major, minor, step int }

// latestIVNumber stands for a release's newest -IV number, which a version without that suffix
// implies.
const latestIVNumber = 99

// parseIBP reads "3.9", "2.7-IV1" or "0.11.0-IV2". Releases before 1.0 have three numbers.
func parseIBP(s string) (ibp, error) {
	release, stepName, hasStep := strings.Cut(s, "-IV")
	v := ibp{step: latestIVNumber}
	if hasStep {
		n, err := strconv.Atoi(stepName)
		if err != nil || n < 0 {
			return ibp{}, fmt.Errorf("inter.broker.protocol.version %q has an invalid -IV suffix", s)
		}
		v.step = n
	}
	var numbers []int
	for part := range strings.SplitSeq(release, ".") {
		n, err := strconv.Atoi(part)
		if err != nil || n < 0 {
			return ibp{}, fmt.Errorf("inter.broker.protocol.version %q is not a valid version", s)
		}
		numbers = append(numbers, n)
	}
	if len(numbers) > 1 && numbers[0] == 0 {
		// Drop the leading 0: 0.11.0 becomes major 11, from which 100 is subtracted below so that
		// it sorts before 1.0.
		numbers = numbers[1:]
		if len(numbers) < 2 {
			numbers = append(numbers, 0)
		}
		v.major, v.minor = numbers[0]-100, numbers[1]
		return v, nil
	}
	if len(numbers) < 2 {
		return ibp{}, fmt.Errorf("inter.broker.protocol.version %q is not a valid version", s)
	}
	v.major, v.minor = numbers[0], numbers[1]
	return v, nil
}

func (v ibp) atLeast(major, minor, step int) bool {
	if v.major != major {
		return v.major > major
	}
	if v.minor != minor {
		return v.minor > minor
	}
	return v.step >= step
}

// majorForZeroRelease returns the major number that represents release 0.x. It is negative, so that
// the release sorts before 1.0.
func majorForZeroRelease(x int) int { return x - 100 }

// versionSinceIBP pairs a request version with the first inter.broker.protocol.version that uses
// it.
type versionSinceIBP struct {
	major, minor, step int
	version            int16
}

func requestVersionFor(v ibp, table []versionSinceIBP) int16 {
	for _, s := range table {
		if v.atLeast(s.major, s.minor, s.step) {
			return s.version
		}
	}
	return 0
}

// These tables follow Kafka's MetadataVersion, newest first.
var (
	fetchSince = []versionSinceIBP{
		{3, 9, 0, 17}, {3, 7, 4, 16}, {3, 5, 1, 15}, {3, 5, 0, 14}, {3, 1, 0, 13}, {2, 7, 1, 12}, {2, 3, 1, 11}, {2, 1, 2, 10},
		{2, 0, 1, 8}, {1, 1, 0, 7}, {majorForZeroRelease(11), 0, 1, 5}, {majorForZeroRelease(11), 0, 0, 4}, {majorForZeroRelease(10), 1, 1, 3}, {majorForZeroRelease(10), 0, 0, 2},
	}
	listOffsetsSince = []versionSinceIBP{
		{3, 9, 0, 9}, {3, 5, 0, 8}, {3, 0, 1, 7}, {2, 8, 0, 6}, {2, 2, 1, 5}, {2, 1, 1, 4}, {2, 0, 1, 3}, {majorForZeroRelease(11), 0, 0, 2},
		{majorForZeroRelease(10), 1, 2, 1},
	}
	epochsSince = []versionSinceIBP{{2, 8, 0, 4}, {2, 3, 1, 3}, {2, 1, 1, 2}, {2, 0, 0, 1}}
)

// versionsFor returns the versions for an inter.broker.protocol.version.
func versionsFor(protocol string) (versions, error) {
	v, err := parseIBP(protocol)
	if err != nil {
		return versions{}, err
	}
	return versions{
		fetch:           requestVersionFor(v, fetchSince),
		listOffsets:     requestVersionFor(v, listOffsetsSince),
		epochs:          requestVersionFor(v, epochsSince),
		epochLookup:     v.atLeast(majorForZeroRelease(11), 0, 2),
		truncateOnFetch: v.atLeast(2, 7, 1),
	}, nil
}
