package jmx

import (
	"cmp"
	"crypto/sha1"
	"encoding/binary"
	"errors"
	"fmt"
	"strings"
	"time"
)

// The objects that every RMI server has.
var (
	registryID  = objectID{}
	collectorID = objectID{7: 2}
)

const (
	boundName   = "jmxrmi"
	leaseTime   = 10 * time.Minute
	returnValue = 1
	returnThrow = 2
)

var errNeedsTLS = errors.New("TLS is required")

// method is a remote method. Its arguments are read before run is called.
type method struct {
	arguments string // a letter each: L for an object, otherwise that of the primitive type
	run       func(*call)
}

// call is one call of a method, which ends with either result or throw.
type call struct {
	*transport
	now     time.Time
	target  objectID
	session string  // the connection id, if the target is an RMIConnection
	args    []any   // those that are objects
	numbers []int64 // the other arguments
}

// result begins a normal return. A method that is not void then writes its value.
func (c *call) result() *encoder { return c.respond(returnValue) }

func (c *call) throw(exception *class, format string, args ...any) {
	e := c.respond(returnThrow)
	e.object(exception)
	e.string(fmt.Sprintf(format, args...))
}

func (c *call) respond(kind byte) *encoder {
	e := &c.out
	e.byte(messageReturn)
	e.begin()
	e.block(1 + uidSize)
	e.byte(kind)
	e.raw(noAcknowledgement)
	return e
}

// noAcknowledgement is the id of every return. Only a client's DGCAck would repeat it.
var noAcknowledgement = strings.Repeat("\x00", uidSize)

// The registry and the garbage collector number their methods.
var (
	registryMethods = map[int32]method{
		1: {"", func(c *call) { c.result().strings([]string{boundName}) }}, // list
		2: {"L", (*call).lookup},
	}
	// Leases are granted and not tracked: sessions end by their idle time.
	collectorMethods = map[int32]method{
		0: {"LJLZ", func(c *call) { c.result() }}, // clean
		1: {"LJL", func(c *call) { // dirty
			e := c.result()
			e.object(leaseClass)
			e.int64(leaseTime.Milliseconds())
		}},
	}
)

var serverMethods = bySignature(map[string]func(*call){
	"getVersion()Ljava/lang/String;":                                           func(c *call) { c.result().string("1.0 barnabas") },
	"newClient(Ljava/lang/Object;)Ljavax/management/remote/rmi/RMIConnection;": (*call).newClient,
})

// bySignature indexes methods whose parameters are all objects by RMI's hash of their signatures.
func bySignature(methods map[string]func(*call)) map[int64]method {
	byHash := map[int64]method{}
	for signature, run := range methods {
		parameters, _, _ := strings.Cut(signature, ")")
		byHash[signatureHash(signature)] = method{strings.Repeat("L", strings.Count(parameters, ";")), run}
	}
	return byHash
}

func signatureHash(signature string) int64 {
	sum := sha1.Sum(append(binary.BigEndian.AppendUint16(nil, uint16(len(signature))), signature...))
	return int64(binary.LittleEndian.Uint64(sum[:]))
}

// call reads a call and writes its return. An error ends the connection, since the rest of the call
// has not been read.
func (t *transport) call(now time.Time) error {
	t.in.begin()
	h := t.in.header()
	if t.in.err != nil {
		return t.in.err
	}
	c := &call{transport: t, now: now, target: h.target}
	m, needsTLS := c.find(h)
	if needsTLS && !t.useTLS {
		c.throw(securityException, "%v", errNeedsTLS)
		return errNeedsTLS
	}
	if c.session != "" {
		c.markLoggedIn()
	}
	if m.run == nil {
		c.throw(unsupported, "JMX is read-only on this broker, and does not have this method")
		return fmt.Errorf("unknown method %d with hash %d", h.number, h.hash)
	}
	for _, kind := range []byte(m.arguments) {
		if size := primitiveSizes[kind]; size > 0 {
			var number [8]byte
			t.in.primitives(number[8-size:])
			c.numbers = append(c.numbers, int64(binary.BigEndian.Uint64(number[:])))
		} else {
			c.args = append(c.args, t.in.argument())
		}
	}
	if t.in.err != nil {
		c.throw(remoteException, "The call is refused: %v", t.in.err)
		return t.in.err
	}
	m.run(c)
	return nil
}

func (c *call) find(h callHeader) (m method, needsTLS bool) {
	switch h.target {
	case registryID:
		return registryMethods[h.number], c.settings.RegistryTLS
	case collectorID:
		return collectorMethods[h.number], false
	case c.id:
		return serverMethods[h.hash], c.settings.ObjectTLS
	}
	m = connectionMethods[h.hash]
	if c.session = c.sessions.use(h.target, c.now); c.session == "" {
		// This exception makes Java's connector log in again.
		m.arguments = cmp.Or(m.arguments, serverMethods[h.hash].arguments)
		m.run = func(c *call) { c.throw(noSuchObject, "The JMX connection has been closed") }
	}
	return m, c.settings.ObjectTLS
}

func (c *call) lookup() {
	if name, _ := c.args[0].(string); name != boundName {
		c.throw(notBound, "%.100s", name)
		return
	}
	c.returnStub(serverStubClass, c.id)
}

func (c *call) returnStub(stub *class, id objectID) {
	host := cmp.Or(c.settings.AdvertisedHost, hostOf(c.conn.LocalAddr()))
	c.result().stub(stub, id, host, c.objectPort, c.settings.ObjectTLS)
}

func (c *call) newClient() {
	var user string
	if c.settings.Authenticate != nil {
		credentials := stringsOf(c.args[0])
		if len(credentials) != 2 {
			c.throw(securityException, "Authentication failed! Credentials required")
			return
		}
		user = credentials[0]
		if err := c.settings.Authenticate(user, credentials[1]); err != nil {
			c.log.Warnf("Failed authentication with %s for JMX as user %.100q: %v", c.conn.RemoteAddr(), user, err)
			c.throw(securityException, "Authentication failed! Invalid username or password, or no access")
			return
		}
	}
	c.markLoggedIn()
	c.returnStub(connectionStubClass, c.sessions.open(hostOf(c.conn.RemoteAddr()), user, c.now))
}

// stringsOf returns the strings of an array.
func stringsOf(array any) (all []string) {
	elements, _ := array.([]any)
	for _, element := range elements {
		if s, isString := element.(string); isString {
			all = append(all, s)
		}
	}
	return all
}
