package admin

// ConfigType is the protocol's type of a configuration value (DescribeConfigs version 3).
type ConfigType int8

// The types of values.
const (
	TypeUnknown ConfigType = iota
	TypeBoolean
	TypeString
	TypeInt
	TypeShort
	TypeLong
	TypeDouble
	TypeList
	TypeClass
	TypePassword
)

// UpdateMode says where a broker key may be changed while the broker runs (KIP-226).
type UpdateMode int8

// The modes: ReadOnly only in the file; PerBroker for one broker at a time; ClusterWide for one or
// for all.
const (
	ReadOnly UpdateMode = iota
	PerBroker
	ClusterWide
)

// TopicKey describes one topic-level configuration.
type TopicKey struct {
	Name    string
	Type    ConfigType
	Default *string
	// ServerKeys are the broker keys that supply a topic's default, the first having precedence:
	// log.retention.ms, log.retention.minutes, log.retention.hours. Each converts its value to the
	// topic key's unit.
	ServerKeys []ServerKey
	Doc        string
}

// ServerKey is a broker key that supplies the default of a topic key.
type ServerKey struct {
	Name string
	// Convert turns the broker key's value into the topic key's unit; nil when they are the same.
	Convert func(value string) string
}

// BrokerKey describes one broker configuration.
type BrokerKey struct {
	Name    string
	Type    ConfigType
	Default *string
	Mode    UpdateMode
	// Synonyms are the names of this config and of its equivalents, in order of precedence, such as
	// log.retention.ms and log.retention.hours.
	Synonyms []string
	Doc      string
}

// ConfigTable gives this package the config definitions and the broker's static configs, which
// package config provides.
type ConfigTable interface {
	// TopicKey looks up a topic-level key, TopicKeys lists them sorted by name.
	TopicKey(name string) (TopicKey, bool)
	TopicKeys() []string
	// CheckTopic validates one value of a topic config, with Kafka's message: "Invalid value x for
	// configuration retention.ms: Not a number of type LONG".
	CheckTopic(name, value string) error
	// CheckTopicTogether validates the combination of a topic's configs, including the broker's
	// defaults. If Kafka sends the error's text as it is, the error has the code INVALID_CONFIG. If
	// Kafka prefixes the text with the resource, the error has no code, and the caller adds both.
	CheckTopicTogether(configs map[string]string) error
	// BrokerKey looks up a broker key, BrokerKeys lists them sorted by name; keys with a listener's
	// prefix (listener.name.NAME.KEY) are looked up by their whole name.
	BrokerKey(name string) (BrokerKey, bool)
	BrokerKeys() []string
	// CheckBroker validates one value of a broker config.
	CheckBroker(name, value string) error
	// Static is what the configuration file and the command line of this broker say, by key.
	Static() map[string]string
}
