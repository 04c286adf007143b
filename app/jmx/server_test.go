package jmx

import (
	"bufio"
	"bytes"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/sirupsen/logrus"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/broker/metrics/mbean"
)

// These tests cover refusals and limits. integration/monitoring/jmx has the JDK's own client.

const beanName = "kafka.server:type=T,name=N"

var table = mbean.NewTable([]mbean.Bean{{Name: beanName, Class: "C", Attributes: []mbean.Attribute{
	{Name: "Count", Type: "long", Value: int64(7)}, {Name: "Text", Value: "a\x00\U0001f600"},
	{Name: "Unit", Value: mbean.TimeUnit("SECONDS")}, {Name: "Memory", Value: mbean.MemoryUsage{Used: 1}},
}}})

var (
	serverID  = objectID{1}
	sessionID = objectID{2}
)

func quiet() *logrus.Entry {
	log := logrus.New()
	log.SetLevel(logrus.PanicLevel)
	return logrus.NewEntry(log)
}

// testServer has known object ids and one session.
func testServer(settings Settings) *Server {
	s := newServer(settings, func() *mbean.Table { return table }, quiet())
	s.id, s.sessions.byID = serverID, map[objectID]*session{sessionID: {"rmi://h  1", time.Now()}}
	return s
}

// recorded is a connection whose client has sent everything.
type recorded struct {
	net.Conn
	io.Reader
	sent bytes.Buffer
}

func (r *recorded) Read(b []byte) (int, error)     { return r.Reader.Read(b) }
func (r *recorded) Write(b []byte) (int, error)    { return r.sent.Write(b) }
func (*recorded) SetDeadline(time.Time) error      { return nil }
func (*recorded) SetReadDeadline(time.Time) error  { return nil }
func (*recorded) SetWriteDeadline(time.Time) error { return nil }
func (*recorded) LocalAddr() net.Addr              { return &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)} }
func (r *recorded) RemoteAddr() net.Addr           { return r.LocalAddr() }

const greeting = protocolHeader + "\x00\x01h\x00\x00\x00\x00"

// exchange returns what the server sends, and why it ends the connection.
func exchange(s *Server, messages ...string) (string, error) {
	conn := &recorded{Reader: strings.NewReader(greeting + strings.Join(messages, ""))}
	err := s.serve(conn)
	return conn.sent.String(), err
}

func callOf(target objectID, number int, signature string, arguments func(*encoder)) string {
	var b bytes.Buffer
	e := &encoder{out: bufio.NewWriter(&b)}
	e.byte(messageCall)
	e.begin()
	e.block(len(target) + 12)
	e.bytes(target[:])
	e.int32(number)
	e.int64(signatureHash(signature))
	arguments(e)
	e.out.Flush()
	return b.String()
}

func login(credentials ...string) string {
	return callOf(serverID, -1, "newClient(Ljava/lang/Object;)Ljavax/management/remote/rmi/RMIConnection;", func(e *encoder) { e.strings(credentials) })
}

// onBean calls a method with an object name, further arguments and a null subject.
func onBean(target objectID, signature, name string, more func(*encoder)) string {
	return callOf(target, -1, signature, func(e *encoder) {
		e.objectName(&mbean.Bean{Name: name})
		more(e)
		e.byte(tagNull)
	})
}

func getAttribute(target objectID, attribute string) string {
	return onBean(target, signature("getAttribute", nameType+stringType, "Ljava/lang/Object;"), beanName, func(e *encoder) { e.string(attribute) })
}

func lookup(arguments func(*encoder)) string { return callOf(registryID, 2, "", arguments) }

var lookupConnector = lookup(func(e *encoder) { e.string(boundName) })

func TestOnlyALoginGivesAccessToBeans(t *testing.T) {
	s := testServer(Settings{Authenticate: func(user, password string) error {
		if user != "monitor" || password != "s\U0001f600cret" {
			return errors.New("wrong")
		}
		return nil
	}})
	for _, refused := range []string{login(), login("monitor"), login("monitor", "secret"), getAttribute(serverID, "Count"), getAttribute(objectID{9}, "Count")} {
		sent, _ := exchange(s, refused)
		assert.Contains(t, sent, throwableClass.name)
		assert.Len(t, s.sessions.byID, 1)
	}
	sent, _ := exchange(s, login("monitor", "s\U0001f600cret"))
	require.Contains(t, sent, connectionStubClass.name)
	id := objectID([]byte(sent[len(sent)-4-len(objectID{}):]))
	sent, _ = exchange(s, getAttribute(id, "Count"))
	assert.Contains(t, sent, longClass.name)
	sent, _ = exchange(s, callOf(id, -1, "close()V", func(*encoder) {}), getAttribute(id, "Count"))
	assert.Contains(t, sent, noSuchObject.name)
}

func TestPlainTextReachesOnlyWhatNeedsNoTLS(t *testing.T) {
	s := testServer(Settings{TLS: &tls.Config{}, ObjectTLS: true})
	sent, _ := exchange(s, lookupConnector)
	assert.Contains(t, sent, tlsSocketFactoryClass.name)
	for _, message := range []string{login(), getAttribute(sessionID, "Count")} {
		sent, err := exchange(s, message)
		assert.ErrorIs(t, err, errNeedsTLS)
		assert.Contains(t, sent, securityException.name)
	}
	_, err := exchange(testServer(Settings{TLS: &tls.Config{}, RegistryTLS: true}), lookupConnector)
	assert.ErrorIs(t, err, errNeedsTLS)
}

func TestSessionsAreLimitedAndExpire(t *testing.T) {
	var s sessions
	now := time.Now()
	used, idle := s.open("h", "", now), s.open("h", "", now.Add(time.Second))
	require.NotEmpty(t, s.use(used, now.Add(2*time.Second)))
	for range maxSessions - 1 {
		s.open("h", "", now.Add(3*time.Second))
	}
	assert.Len(t, s.byID, maxSessions)
	assert.Empty(t, s.use(idle, now.Add(4*time.Second)))
	assert.NotEmpty(t, s.use(used, now.Add(4*time.Second)))
	assert.Empty(t, s.use(used, now.Add(time.Minute+sessionIdleTime)))
}

var oversized = map[string]struct {
	message string
	want    error
}{
	"elements": {lookup(func(e *encoder) { e.array(stringArrayClass, 1<<31-1) }), errTooLarge},
	"negative": {lookup(func(e *encoder) { e.array(stringArrayClass, -1) }), errTooLarge},
	"longs":    {lookup(func(e *encoder) { e.array(plain("[J", 1, nil), 1<<29) }), errTooLarge},
	"block":    {lookup(func(e *encoder) { e.object(objectNameClass); e.byte(tagLongBlock); e.int32(1 << 30) }), errTooLarge},
	"strings":  {lookup(func(e *encoder) { s := strings.Repeat("x", 60000); e.strings([]string{s, s, s}) }), errTooLarge},
	"nesting": {lookup(func(e *encoder) {
		for range 100 {
			e.array(stringArrayClass, 1)
		}
	}), errTooDeep},
}

func TestOversizedCallsAreRefusedInLittleMemory(t *testing.T) {
	for name, c := range oversized {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		sent, err := exchange(testServer(Settings{}), c.message)
		runtime.ReadMemStats(&after)
		assert.ErrorIs(t, err, c.want, name)
		assert.Contains(t, sent, c.want.Error(), name)
		assert.Less(t, after.TotalAlloc-before.TotalAlloc, uint64(2<<20), name)
	}
}

func TestOnlyConnectionsThatHaveLoggedInKeepTheirSlots(t *testing.T) {
	s, err := Serve(Settings{Host: "127.0.0.1"}, func() *mbean.Table { return table }, quiet())
	require.NoError(t, err)
	defer s.Close()
	session := s.sessions.open("h", "", time.Now())
	// send returns nil if the response has the text.
	send := func(conn net.Conn, message, text string) error {
		require.NoError(t, conn.SetDeadline(time.Now().Add(time.Minute)))
		_, err := io.WriteString(conn, message)
		for got, part := "", make([]byte, 4096); err == nil && !strings.Contains(got, text); {
			var n int
			n, err = conn.Read(part)
			got += string(part[:n])
		}
		return err
	}
	connect := func(message, text string) (net.Conn, error) {
		conn, err := net.Dial("tcp", s.Addr().String())
		require.NoError(t, err)
		t.Cleanup(func() { conn.Close() })
		return conn, send(conn, greeting+message, text)
	}
	read := getAttribute(session, "Count")
	monitor, err := connect(read, longClass.name)
	require.NoError(t, err)
	for range 2 * maxConnections {
		_, err := connect(lookupConnector, serverStubClass.name)
		require.NoError(t, err)
	}
	assert.NoError(t, send(monitor, read, longClass.name))
	for range maxConnections - 1 {
		_, err := connect(read, longClass.name)
		require.NoError(t, err)
	}
	_, err = connect(read, longClass.name)
	assert.Error(t, err, "all slots are those of clients that have logged in")
}

// FuzzConnection sends any bytes after the handshake, with and without a session.
func FuzzConnection(f *testing.F) {
	null := func(e *encoder) { e.byte(tagNull) }
	for _, seed := range []string{
		"\x52\x54" + noAcknowledgement, lookupConnector, login("u", "p"), getAttribute(sessionID, "Memory"), oversized["nesting"].message,
		onBean(sessionID, signature("getAttributes", nameType+"["+stringType, listType), beanName, func(e *encoder) { e.strings([]string{"Text", "Unit"}) }),
		onBean(sessionID, signature("getMBeanInfo", nameType, "Ljavax/management/MBeanInfo;"), "kafka.server:name=N,type=T", func(*encoder) {}),
		onBean(sessionID, signature("isInstanceOf", nameType+stringType, "Z"), beanName, func(e *encoder) { e.strings(nil) }),
		onBean(sessionID, signature("queryNames", nameType+wrappedType, "Ljava/util/Set;"), `k*:type=?,x="a\*",*`, null),
		onBean(sessionID, signature("queryMBeans", nameType+wrappedType, "Ljava/util/Set;"), "*:*", func(e *encoder) { e.memoryUsage(mbean.MemoryUsage{}) }),
		callOf(collectorID, 1, "", func(e *encoder) { null(e); e.block(8); e.int64(1); e.object(leaseClass); e.int64(1) }),
	} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, input []byte) {
		s := testServer(Settings{Authenticate: func(string, string) error { return errors.New("wrong") }})
		sent, err := exchange(s, string(input))
		require.Error(t, err)
		require.Less(t, len(sent), 1024+1024*len(input))
		require.Zero(t, s.sessions.opened, "a session without a login")
	})
}
