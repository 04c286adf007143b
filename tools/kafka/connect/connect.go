package connect

import "github.com/twmb/franz-go/pkg/kgo"

// FromFile creates a client as --bootstrap-server and --command-config do. file may be "", and name
// is the client.id unless the file sets one.
func FromFile(server, file, name string, more ...kgo.Opt) (*kgo.Client, error) {
	props, err := ReadClientConfig(file, nil)
	if err != nil {
		return nil, err
	}
	if server != "" {
		props["bootstrap.servers"] = server
	}
	DefaultClientID(props, name)
	return NewClient(props, more...)
}
