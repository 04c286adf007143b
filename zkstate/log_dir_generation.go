package zkstate

import (
	"context"
	"errors"
	"strconv"
)

// LogDirGenerationPath is the znode that holds the generation of a broker's log directories. The
// generation is a counter that the broker also stores in each log directory, so that it can
// recognize a directory that is an older copy. Kafka does not read the znode.
func LogDirGenerationPath(broker int32) string {
	return "/cluster/barnabas_log_dirs/" + strconv.Itoa(int(broker))
}

// EncodeLogDirGeneration writes the node.
func EncodeLogDirGeneration(generation int64) []byte {
	var w jsonWriter
	w.open('{')
	w.key("version")
	w.int(1)
	w.key("generation")
	w.int(generation)
	w.close('}')
	return w.buf
}

// DecodeLogDirGeneration reads the node. With an error, it returns 0.
func DecodeLogDirGeneration(data []byte) (int64, error) {
	o := parseObject("log directory generation", data)
	generation := o.number("generation")
	if err := o.malformedError(); err != nil {
		return 0, err
	}
	return generation, nil
}

// LogDirGeneration reads the generation of a broker's log directories. It is 0 if the znode is
// missing or invalid, and then no log directory is considered outdated.
func (c *Client) LogDirGeneration(ctx context.Context, broker int32) (int64, error) {
	path := LogDirGenerationPath(broker)
	// Sync first, because the connected ZooKeeper server may lag behind the last write.
	results, err := c.Do(ctx, []Op{Sync(path), Get(path)})
	if err != nil {
		return 0, err
	}
	if err := results[1].Err; err != nil && !errors.Is(err, ErrNoNode) {
		return 0, err
	}
	generation, _ := DecodeLogDirGeneration(results[1].Data)
	return generation, nil
}

// SetLogDirGeneration writes a broker's generation.
func (c *Client) SetLogDirGeneration(ctx context.Context, broker int32, generation int64) error {
	return c.setOrCreate(ctx, LogDirGenerationPath(broker), EncodeLogDirGeneration(generation))
}

// setOrCreate writes a persistent znode that has only one writer.
func (c *Client) setOrCreate(ctx context.Context, path string, data []byte) error {
	for {
		_, err := c.One(ctx, Set(path, data, AnyVersion))
		switch {
		case errors.Is(err, ErrNoNode):
			return c.CreateRecursive(ctx, path, data)
		case !errors.Is(err, ErrConnectionLoss) || ctx.Err() != nil:
			return err
		}
	}
}
