package producer

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/tools/kafka/connect"
)

// FromFile connects as [connect.FromFile] does. Unless more has a batch limit, it leaves it to the
// broker to refuse a record for its size.
func FromFile(server, file, name string, more ...kgo.Opt) (*Producer, error) {
	props, err := connect.FileProperties(server, file, name)
	if err != nil {
		return nil, err
	}
	const unlimited = 100 << 20 // the client's limit for a request
	model, err := connect.NewClient(props, slices.Concat([]kgo.Opt{kgo.ProducerBatchMaxBytes(unlimited)}, more)...)
	if err != nil {
		return nil, err
	}
	defer model.Close()
	return New(Config{
		LargestRecord: model.OptValue(kgo.ProducerBatchMaxBytes).(int32),
		Open: func(own ...kgo.Opt) (*kgo.Client, error) {
			return connect.NewClient(props, slices.Concat(more, own)...)
		},
	})
}
