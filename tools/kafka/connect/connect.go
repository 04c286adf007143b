package connect

import "github.com/twmb/franz-go/pkg/kgo"

// FromFile creates a client as --bootstrap-server and --command-config do. file may be "", and name
// is the client.id unless the file sets one.
func FromFile(server, file, name string, more ...kgo.Opt) (*kgo.Client, error) {
	props, err := FileProperties(server, file, name)
	if err != nil {
		return nil, err
	}
	return NewClient(props, more...)
}

// FileProperties returns the client config of [FromFile].
func FileProperties(server, file, name string) (map[string]string, error) {
	props, err := ReadClientConfig(file, nil)
	if err != nil {
		return nil, err
	}
	if server != "" {
		props["bootstrap.servers"] = server
	}
	DefaultClientID(props, name)
	return props, nil
}
