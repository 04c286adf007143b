package wire

import "sync/atomic"

// ListenerCounts count what happened to the connections of one listener since it was opened.
type ListenerCounts struct {
	Created, Closed                            atomic.Int64
	Authentications, FailedAuthentications     atomic.Int64
	Reauthentications, FailedReauthentications atomic.Int64
	// Expired counts the connections that were closed because their SASL session had expired.
	Expired atomic.Int64
}

// ClientSoftware is what a client calls itself in ApiVersions (KIP-511).
type ClientSoftware struct{ Name, Version string }

// maxSoftwareText limits the length of a client's software name and version, since they become part
// of metric names.
const maxSoftwareText = 128

// SetClientSoftware sets ClientSoftwareName and ClientSoftwareVersion. Like those fields, it may be
// used only from the Handler's methods.
func (c *Conn) SetClientSoftware(name, version string) {
	c.ClientSoftwareName, c.ClientSoftwareVersion = name, version
	c.software.Store(&ClientSoftware{name[:min(len(name), maxSoftwareText)], version[:min(len(version), maxSoftwareText)]})
}

// ClientSoftware returns the client's software name and version. As in Kafka, they are "unknown"
// until the client reports them. It may be called from any goroutine.
func (c *Conn) ClientSoftware() ClientSoftware {
	if software := c.software.Load(); software != nil {
		return *software
	}
	return ClientSoftware{"unknown", "unknown"}
}
