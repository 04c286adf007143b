package console

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"embed"
	"errors"
	"fmt"
	"log"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/sirupsen/logrus"
	"golang.org/x/net/netutil"

	"barnabas/internal/clusterfile"
	"barnabas/zkstate"
)

// Config configures the console of one cluster.
type Config struct {
	Listener  string       // host:port
	Cluster   Cluster      // the caller closes it
	Bootstrap string       // the brokers' addresses in the commands that are shown
	Users     Users        // nil: full access from this machine, read-only from others
	Ready     func() error // why the process is not ready; nil: always ready
	Version   string
	Log       *logrus.Entry

	CommandConfig string // the client properties file in the commands that are shown, or ""

	Name            string          // shown on every page; default Bootstrap
	DataDir         string          // for this cluster's history and plans; "": nothing is stored
	DataDirOptional bool            // an unusable DataDir is a warning, not an error
	ZooKeeper       *zkstate.Config // nil: no access to ZooKeeper
	History         HistoryConfig   // that of the first cluster applies to all
	SchemaRegistry  SchemaRegistry
	TLS             *tls.Config // nil: plain HTTP
}

// SchemaRegistry is the address and the credentials of a schema registry.
type SchemaRegistry struct {
	URL            string      // "": none
	User, Password string      // for Basic authentication; User "": none
	TLS            *tls.Config // nil: the system's certificate authorities
}

// Server serves the consoles of one or more clusters until Close.
type Server struct {
	consoles []*Console
	http     http.Server
	socket   net.Listener
	ended    chan struct{}
}

const (
	headerTime  = 5 * time.Second  // to read a request's header
	bodyTime    = 30 * time.Second // to read a whole request; longer than askTime, since it also ends the handler
	answerTime  = time.Minute      // to write a response; streams set their own
	askTime     = 20 * time.Second // for a page's requests to brokers
	idleTime    = 2 * time.Minute
	closeTime   = time.Second
	maxHeader   = 32 << 10
	maxBody     = 1 << 20
	maxURL      = 8 << 10
	connections = 256 // further ones wait: a broker shares its file descriptors with its console
	asksAtOnce  = 64  // concurrent requests per cluster, besides streams
	scansAtOnce = 2   // each holds up to scanBytes
)

// Serve serves the console of one cluster until Close.
func Serve(cfg Config) (*Server, error) { return ServeClusters(cfg) }

// ServeClusters serves first at the root and each of more under /c/NAME. Listener, TLS, Users and
// Version are those of first. It does not wait for any cluster.
func ServeClusters(first Config, more ...Config) (*Server, error) {
	socket, err := net.Listen("tcp", first.Listener)
	if err != nil {
		return nil, err
	}
	consoles, err := newConsoles(first, more, isLoopback(socket.Addr()))
	if err != nil {
		return nil, errors.Join(err, socket.Close())
	}
	s := &Server{consoles: consoles, socket: socket, ended: make(chan struct{})}
	s.http = http.Server{
		Handler: mount(consoles), MaxHeaderBytes: maxHeader, ErrorLog: log.New(debugWriter{first.Log}, "", 0),
		ReadHeaderTimeout: headerTime, ReadTimeout: bodyTime, WriteTimeout: answerTime, IdleTimeout: idleTime,
	}
	go func() {
		defer close(s.ended)
		var err error
		if limited := netutil.LimitListener(socket, connections); first.TLS == nil {
			err = s.http.Serve(limited)
		} else {
			s.http.TLSConfig = first.TLS.Clone()
			err = s.http.ServeTLS(limited, "", "")
		}
		if !errors.Is(err, http.ErrServerClosed) {
			first.Log.WithError(err).Error("the console has stopped")
		}
	}()
	return s, nil
}

// debugWriter logs net/http's messages. Any port scan causes a failed handshake, so those are
// logged at debug level.
type debugWriter struct{ log *logrus.Entry }

func (w debugWriter) Write(line []byte) (int, error) {
	level := logrus.ErrorLevel
	if bytes.Contains(line, []byte("TLS handshake error")) {
		level = logrus.DebugLevel
	}
	w.log.Logf(level, "console: %s", bytes.TrimSpace(line))
	return len(line), nil
}

// newConsoles creates one console per cluster. They share the limit on failed sign-ins.
func newConsoles(first Config, more []Config, local bool) ([]*Console, error) {
	if err := first.History.Check(); err != nil {
		return nil, err
	}
	configs := append([]Config{first}, more...)
	var consoles []*Console
	for i, cfg := range configs {
		cfg.Users, cfg.Version = first.Users, first.Version
		var err error
		if len(more) > 0 {
			err = clusterfile.CheckName(cfg.Name)
		}
		if slices.ContainsFunc(configs[:i], func(other Config) bool { return other.Name == cfg.Name }) {
			err = fmt.Errorf("two clusters are named %s", cfg.Name)
		}
		var c *Console
		if err == nil {
			c, err = newConsole(cfg)
		}
		if err != nil {
			for _, c := range consoles {
				c.close()
			}
			return nil, err
		}
		c.guard.local = local
		if i > 0 {
			c.prefix, c.guard.tries = prefixOf(c.Name), consoles[0].guard.tries
			c.rewriter = addressRewriter(c.prefix)
		}
		consoles = append(consoles, c)
	}
	for _, c := range consoles {
		c.clusters, c.History = consoles, first.History
		c.startRecorder()
		c.resumePlans()
	}
	return consoles, nil
}

// Addr is the address that the server is bound to.
func (s *Server) Addr() net.Addr { return s.socket.Addr() }

// URL is the address of the first cluster's overview.
func (s *Server) URL() string {
	if s.consoles[0].TLS != nil {
		return "https://" + s.Addr().String() + "/"
	}
	return "http://" + s.Addr().String() + "/"
}

// Access describes the access rules, for the log and the banner.
func (s *Server) Access() string { return s.consoles[0].guard.String() }

// Close ends streams, gives running requests a second to finish, and closes all connections.
func (s *Server) Close() error {
	for _, c := range s.consoles {
		c.stop()
	}
	ctx, cancel := context.WithTimeout(context.Background(), closeTime)
	defer cancel()
	err := s.http.Shutdown(ctx)
	if err != nil {
		err = s.http.Close()
	}
	<-s.ended
	for _, c := range s.consoles {
		c.close()
	}
	return err
}

//go:embed templates static
var files embed.FS

// Console is the state that one cluster's handlers share.
type Console struct {
	Config
	prefix   string     // of this cluster's addresses; "" for the first cluster
	clusters []*Console // all of this server, this one included
	rewriter *strings.Replacer
	data     dataDir
	session  zooKeeperSession

	guard     guard
	templates templates
	order     []page            // all pages, in the order of the navigation
	pages     map[string]page   // by path
	actions   map[string]action // by path
	places    chan struct{}     // one for each request under way, besides streams
	scans     chan struct{}     // one for each scan under way
	views     views
	picture   picture
	keeper    keeper
	plans     planBook

	running context.Context // ends with Close
	stop    context.CancelFunc
	crew    crew // what runs beside requests
}

// crew are the goroutines of a console. None starts once it is dismissed.
type crew struct {
	mu        sync.Mutex
	dismissed bool
	work      sync.WaitGroup
}

// start runs work on a goroutine of its own, unless the console is being closed.
func (c *crew) start(work func()) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.dismissed {
		c.work.Go(work)
	}
	return !c.dismissed
}

// dismiss waits for all that run.
func (c *crew) dismiss() {
	c.mu.Lock()
	c.dismissed = true
	c.mu.Unlock()
	c.work.Wait()
}

func newConsole(cfg Config) (*Console, error) {
	cfg.Name = cmp.Or(cfg.Name, cfg.Bootstrap)
	c := &Console{Config: cfg, order: allPages(), pages: map[string]page{}, actions: map[string]action{}, places: make(chan struct{}, asksAtOnce), scans: make(chan struct{}, scansAtOnce)}
	c.running, c.stop = context.WithCancel(context.Background())
	for _, p := range c.order {
		c.pages[p.path] = p
	}
	for _, a := range allActions() {
		c.actions[a.path] = a
	}
	var err error
	if c.templates, err = parseTemplates(c.order); err != nil {
		return nil, fmt.Errorf("the console's templates: %w", err)
	}
	if c.data, err = openDataDir(cfg); err != nil {
		return nil, err
	}
	c.clusters = []*Console{c}
	c.guard = newGuard(cfg)
	c.views.init()
	return c, nil
}

func (c *Console) close() {
	c.stop()
	c.crew.dismiss()
	c.keeper.close()
	c.session.close()
	c.data.close() // last: it releases the directory to the next console
}

// handler serves one cluster. Only /static/ is a prefix; other unknown paths are not found.
func (c *Console) handler() http.Handler {
	paths := http.NewServeMux()
	paths.HandleFunc("GET /healthz", func(w http.ResponseWriter, _ *http.Request) { plain(w, http.StatusOK, "ok") })
	paths.HandleFunc("GET /readyz", c.readyz)
	for path := range c.pages {
		pattern := "GET " + path
		if path == "/" {
			pattern += "{$}"
		}
		paths.Handle(pattern, c.guard.reading(c.limited(c.servePage)))
	}
	for path := range c.actions {
		paths.Handle("GET "+path, c.guard.acting(c.limited(c.serveForm)))
		paths.Handle("POST "+path, c.guard.acting(c.limited(c.serveAction)))
	}
	c.planRoutes(paths)
	for path, answer := range apiPaths {
		paths.Handle("GET "+path, c.guard.reading(c.limited(c.serveAPI(answer))))
	}
	paths.Handle("GET /switch", c.guard.reading(c.serveSwitch))
	paths.Handle("GET /events", c.guard.reading(c.serveEvents))
	paths.Handle("GET /static/", http.FileServerFS(files))
	return protected(paths)
}

// limited applies the timeout and the limit on concurrent requests.
func (c *Console) limited(serve handlerFunc) handlerFunc {
	return func(w http.ResponseWriter, r *http.Request, who user) {
		select {
		case c.places <- struct{}{}:
			defer func() { <-c.places }()
		default:
			w.Header().Set("Retry-After", "1")
			plain(w, http.StatusServiceUnavailable, "too many concurrent requests")
			return
		}
		ctx, cancel := context.WithTimeout(r.Context(), askTime)
		defer cancel()
		serve(w, r.WithContext(ctx), who)
	}
}

func (c *Console) readyz(w http.ResponseWriter, _ *http.Request) {
	if c.Ready != nil {
		if err := c.Ready(); err != nil {
			plain(w, http.StatusServiceUnavailable, err.Error())
			return
		}
	}
	plain(w, http.StatusOK, "ready")
}

func plain(w http.ResponseWriter, code int, text string) {
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	w.WriteHeader(code)
	fmt.Fprintln(w, text)
}
