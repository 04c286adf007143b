package connect

import "github.com/twmb/franz-go/pkg/kgo"

// FromFile makes a client of the brokers at server (host:port, separated by commas) with the settings of a client property file, "" for none: what --bootstrap-server and --command-config give to
// Kafka's commands. name is what the client is called unless the file says otherwise.
func FromFile(server, file, name string, more ...kgo.Opt) (*kgo.Client, error) {
	settings, err := ReadClientSettings(file, nil)
	if err != nil {
		return nil, err
	}
	if server != "" {
		settings["bootstrap.servers"] = server
	}
	DefaultClientID(settings, name)
	return NewClient(settings, more...)
}
