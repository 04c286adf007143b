package leaderepoch

import (
	"errors"
	"fmt"
	"strconv"

	"barnabas/internal/storage/commitlog/internal/fileformat"
)

// Encode returns the content of leader-epoch-checkpoint.
func (e List) Encode() []byte {
	out := fmt.Appendf(nil, "%d\n%d\n", fileformat.CheckpointVersion, len(e))
	for _, entry := range e {
		out = fmt.Appendf(out, "%d %d\n", entry.Epoch, entry.Start)
	}
	return out
}

// Parse parses leader-epoch-checkpoint.
func Parse(data []byte) (List, error) {
	var list List
	err := fileformat.ParseCheckpoint(data, func(fields []string) error {
		if len(fields) != 2 {
			return errors.New("want epoch and start offset")
		}
		epoch, err := strconv.ParseInt(fields[0], 10, 32)
		if err != nil || epoch < 0 {
			return fmt.Errorf("bad epoch %q", fields[0])
		}
		start, err := strconv.ParseInt(fields[1], 10, 64)
		if err != nil || start < 0 {
			return fmt.Errorf("bad start offset %q", fields[1])
		}
		if n := len(list); n > 0 && (list[n-1].Epoch >= int32(epoch) || list[n-1].Start >= start) {
			return fmt.Errorf("epoch %d from %d follows epoch %d from %d", epoch, start, list[n-1].Epoch, list[n-1].Start)
		}
		list = append(list, Entry{int32(epoch), start})
		return nil
	})
	if err != nil {
		return nil, err
	}
	return list, nil
}
