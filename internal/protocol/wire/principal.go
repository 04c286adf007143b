package wire

// Principal is the identity of a connection, as ACLs, quotas and logs name it. The zero value is
// Anonymous.
type Principal struct{ Type, Name string }

// Anonymous is the principal of unauthenticated clients, such as all on a PLAINTEXT listener.
var Anonymous = Principal{Type: "User", Name: "ANONYMOUS"}

// String is Type:Name, such as User:alice.
func (p Principal) String() string {
	if p == (Principal{}) {
		p = Anonymous
	}
	return p.Type + ":" + p.Name
}

// PublishPrincipal makes Principal visible to other goroutines. It may be used only from the Handler's
// methods, once the client has authenticated.
func (c *Conn) PublishPrincipal() { c.published.Store(new(c.Principal)) }

// PublishedPrincipal returns the principal as text, or "" before PublishPrincipal. It may be called
// from any goroutine.
func (c *Conn) PublishedPrincipal() string {
	if p := c.published.Load(); p != nil {
		return p.String()
	}
	return ""
}
