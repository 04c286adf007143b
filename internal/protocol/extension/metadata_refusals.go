package extension

// MetadataRefusals lists the brokers that refuse the active controller's UpdateMetadata requests.
type MetadataRefusals struct {
	Brokers []MetadataRefusal `json:"refusing_brokers"` // by id; not nil
}

// MetadataRefusal describes a broker whose latest response to UpdateMetadata was an error.
type MetadataRefusal struct {
	Broker int32 `json:"broker"`
	Code   int16 `json:"code"`
	ForMs  int64 `json:"for_ms"` // since the first refusal after the last accepted request
}
