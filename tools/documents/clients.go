package documents

import (
	"barnabas/internal/protocol/extension"
	"barnabas/tools/cluster/clients"
)

// Clients is the document of `client list`.
type Clients struct {
	Version int      `json:"version"`
	Clients []Client `json:"clients"` // null if no broker reports clients
	ClientCoverage
}

// Client is a row of Clients.
type Client struct {
	ID               string  `json:"client_id"`
	Principal        *string `json:"principal"` // null before authentication
	Host             string  `json:"host"`
	Software         *string `json:"software"`
	SoftwareVersion  *string `json:"software_version"`
	Listener         string  `json:"listener"`
	Broker           bool    `json:"broker"`
	Connections      int     `json:"connections"`
	FirstSeen        *int64  `json:"first_seen"`
	LastSeen         *int64  `json:"last_seen"`
	Requests         int64   `json:"requests"`
	MetadataRequests int64   `json:"metadata_requests"`
	BytesIn          int64   `json:"bytes_in"`
	BytesOut         int64   `json:"bytes_out"`
	Errors           int64   `json:"errors"`
	ThrottleMs       int64   `json:"throttle_time_ms"`
	FailedLogins     int64   `json:"failed_logins"`
	Denials          int64   `json:"denials"`
	Closed           int64   `json:"connections_closed"`
	clients.Rates
	Writes           []string          `json:"writes"`
	Reads            []string          `json:"reads"`
	Groups           []string          `json:"groups"`
	TransactionalIDs []string          `json:"transactional_ids"`
	Truncated        bool              `json:"lists_truncated"`
	Problems         []clients.Problem `json:"problems"`

	Source *clients.Client `json:"-"`
}

// ClientsOf lists the given clients of v.
func ClientsOf(v *clients.View, list []*clients.Client) *Clients {
	d := &Clients{Version: Version, ClientCoverage: CoverageOf(v)}
	if v.Available() {
		d.Clients = []Client{}
	}
	for _, c := range list {
		d.Clients = append(d.Clients, ClientOf(v, c))
	}
	return d
}

// ClientOf returns the row of a client in v.
func ClientOf(v *clients.View, c *clients.Client) Client {
	t := c.Total
	return Client{
		ID: c.ID, Principal: UnlessEmpty(c.Principal), Host: c.Host, Software: UnlessEmpty(c.Software), SoftwareVersion: UnlessEmpty(c.Version),
		Listener: c.Listener, Broker: c.Broker, Connections: c.Open, FirstSeen: TimeOf(v, c.First), LastSeen: TimeOf(v, c.Last),
		Requests: t.Requests, MetadataRequests: t.Metadata, BytesIn: t.BytesIn, BytesOut: t.BytesOut, Errors: t.Errors,
		ThrottleMs: t.ThrottleMs, FailedLogins: t.FailedLogins, Denials: t.Denials, Closed: t.Closed, Rates: c.Rates,
		Writes: c.Writes(), Reads: c.Reads(), Groups: List(c.Groups), TransactionalIDs: List(c.TransactionalIDs),
		Truncated: c.Truncated, Problems: List(c.Problems), Source: c,
	}
}

// ClientCoverage says what a document about clients leaves out.
type ClientCoverage struct {
	Counted    *int64          `json:"counted_seconds"` // the shortest uptime of a broker
	Incomplete *string         `json:"incomplete"`      // the brokers whose clients are missing
	Dropped    *DroppedClients `json:"dropped"`

	DroppedText string `json:"-"`
}

// DroppedClients sums the entries that the brokers evicted from their client tables.
type DroppedClients struct {
	Entries      int64           `json:"entries"`
	Requests     int64           `json:"requests"`
	BytesIn      int64           `json:"bytes_in"`
	BytesOut     int64           `json:"bytes_out"`
	FailedLogins int64           `json:"failed_logins"`
	Origins      []DroppedOrigin `json:"origins"`
}

// DroppedOrigin counts the evicted entries of one origin.
type DroppedOrigin struct {
	extension.Origin
	Entries int64 `json:"entries"`
}

// CoverageOf returns what a view leaves out.
func CoverageOf(v *clients.View) ClientCoverage {
	c := ClientCoverage{Incomplete: UnlessEmpty(v.Incomplete()), DroppedText: v.DroppedText()}
	if v.Available() {
		d := v.Dropped
		c.Counted = new(int64(v.Counted().Seconds()))
		c.Dropped = &DroppedClients{d.Clients, d.Total.Requests, d.Total.BytesIn, d.Total.BytesOut, d.Total.FailedLogins, []DroppedOrigin{}}
		for _, o := range d.Origins {
			c.Dropped.Origins = append(c.Dropped.Origins, DroppedOrigin{o.Origin, o.Clients})
		}
	}
	return c
}

// TimeOf is an age as milliseconds since 1970, or null.
func TimeOf(v *clients.View, a clients.Age) *int64 {
	if a < 0 {
		return nil
	}
	return new(v.Time(a).UnixMilli())
}
