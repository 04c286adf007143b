package cli

import (
	"fmt"
	"math"

	"barnabas/tools/kafka/options"
)

// Int32 reads an option that is a Java int in Kafka's tool, and refuses a larger number in its words.
func Int32(set *options.Set, name string, def int32) (int32, error) {
	n, err := set.Int(name, int64(def))
	if err == nil && (n < math.MinInt32 || n > math.MaxInt32) {
		return 0, fmt.Errorf("Cannot parse argument '%d' of option %s", n, name)
	}
	return int32(n), err
}
