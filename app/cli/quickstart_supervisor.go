package cli

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"syscall"

	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/app/faultcontrol"
	"barnabas/internal/base/phrase"
	"barnabas/zkstate/embedded"
)

// supervisor runs each broker of a quickstart in its own process, and stops, starts and adds brokers
// on command. A broker that exits is reported, not restarted.
type supervisor struct {
	access *accessPoints
	demo   demoClients
	quit   context.CancelFunc // ends the quickstart

	mu       sync.Mutex // held for the whole start, for each command, and for the shutdown
	q        quickstart
	children map[int]*child // the latest process of each broker
	closed   bool
}

// supervise runs the cluster until it is told to stop.
func (q quickstart) supervise(zk *embedded.Server) error {
	signalled, restore := stopContext(zk.Done(), q.stdinClosed) // before the first child, so that a signal leaves none behind
	defer restore()
	stopped, quit := context.WithCancel(signalled)
	defer quit()
	s := &supervisor{q: q, access: &accessPoints{log: q.log}, quit: quit, children: map[int]*child{}}
	if err := s.start(stopped); err != nil && stopped.Err() == nil {
		quit()
		_ = s.close() // it would repeat the error of a broker
		return err
	}
	<-stopped.Done()
	restore()
	fmt.Println("Stopping; everything is kept in", q.data)
	return errors.Join(zk.Err(), s.close())
}

// start starts the brokers and the console, creates the topics, and announces the cluster.
func (s *supervisor) start(stopped context.Context) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	q := s.q
	// The brokers are stored before they get data. New overrides wait until the brokers have accepted
	// them, or a bad one would also fail the next run.
	early := q.layout
	early.Overrides = q.storedOverrides
	if err := early.save(q.data); err != nil {
		return err
	}
	control, err := faultcontrol.Serve(stopped, s.demo.reportingCrashes(s.handle))
	if err != nil {
		return err
	}
	s.access.publish(q.data, control, q.addresses())
	if err := s.startBrokers(stopped, slices.Sorted(maps.Keys(q.addrs))...); err != nil {
		return err
	}
	if err := s.access.serveConsole(q); err != nil {
		return err
	}
	if err := q.layout.save(q.data); err != nil {
		return err
	}
	want := s.expectation()
	want.inSync = true
	seen := q.awaitCluster(stopped, want)
	if len(q.topics) > 0 {
		if err := q.createTopics(stopped, want.running); err != nil {
			return err
		}
		want.topics = q.topics
		seen = q.awaitCluster(stopped, want)
	}
	if q.demo {
		if err := s.demo.start(stopped, q); err != nil {
			return err
		}
		seen = q.awaitCluster(stopped, want)
	}
	if stopped.Err() == nil {
		q.announce(s.children, s.problem(seen, want))
	}
	return nil
}

// close stops the demo, the console and all brokers. A single broker's failure is that of the
// quickstart.
func (s *supervisor) close() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.closed = true
	s.demo.close()
	err := s.access.close()
	for _, c := range s.children {
		c.signal(syscall.SIGTERM)
	}
	for _, c := range s.children {
		<-c.exited
		if len(s.children) == 1 && c.failed() {
			err = errors.Join(err, c.exitError("has failed"))
		}
	}
	return err
}

// startBrokers starts brokers together, and waits until all have started.
func (s *supervisor) startBrokers(ctx context.Context, ids ...int) error {
	for _, id := range ids {
		c, err := s.q.startChild(id)
		if err != nil {
			return err
		}
		s.children[id] = c
		go s.watch(c)
	}
	for _, id := range ids {
		if err := s.children[id].awaitStart(ctx); err != nil {
			return err
		}
		if ctx.Err() != nil {
			return fmt.Errorf("broker %d is still starting; see %s", id, s.children[id].log)
		}
	}
	return nil
}

// watch reports the exit of a started broker that the quickstart has not asked for.
func (s *supervisor) watch(c *child) {
	<-c.exited
	select {
	case <-c.started:
	default:
		return
	}
	if c.signalled.Load() {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.closed || s.children[c.id] != c:
	case len(s.children) == 1 && c.failed():
		s.quit()
	default:
		fmt.Printf("Broker %d exited (%v) and is not restarted; start it with: %s\n", c.id, c.cmd.ProcessState, s.restartHint(c.id))
	}
}

func (s *supervisor) restartHint(id int) string { return s.q.hint(faultcontrol.RestartBroker, id) }

func (s *supervisor) problem(seen observation, want expectation) string {
	return seen.problem(want.stopped, s.restartHint, s.q.nativeHint("doctor"))
}

func (s *supervisor) isRunning(id int) bool { return s.children[id] != nil && s.children[id].running() }

// expectation expects the brokers whose processes run, and none of the others.
func (s *supervisor) expectation() (want expectation) {
	for _, id := range s.q.layout.ids() {
		if s.isRunning(id) {
			want.running = append(want.running, id)
		} else {
			want.stopped = append(want.stopped, id)
		}
	}
	return want
}

// handle runs one command at a time. It returns when the running brokers agree on the result.
func (s *supervisor) handle(ctx context.Context, req faultcontrol.Request) (result faultcontrol.Result, err error) {
	if !faultcontrol.ChangesBrokers(req.Action) {
		return result, fmt.Errorf("%.40s needs a quickstart with --temporary --faults", req.Action)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed || ctx.Err() != nil {
		return result, errors.New("the quickstart is stopping, or busy with its start or another command")
	}
	id := req.ID
	if _, known := s.q.layout.member(id); !known && req.Action != faultcontrol.AddBroker {
		return result, fmt.Errorf("there is no broker %d; the ids are %s", id, phrase.Join(s.q.layout.ids(), ", "))
	}
	var event string
	switch req.Action {
	case faultcontrol.StopBroker:
		err = s.stop(ctx, id, syscall.SIGTERM)
		event = "has shut down"
	case faultcontrol.CrashBroker:
		err = s.stop(ctx, id, syscall.SIGKILL)
		event = "was killed"
	case faultcontrol.RestartBroker:
		err = s.restart(ctx, id)
		event = "is running at " + s.q.addrs[id]
	case faultcontrol.AddBroker:
		id, err = s.add(ctx, req.Port)
		result.Number = &id
		event = fmt.Sprintf("is running at %s; '%s' plans its share of the replicas", s.q.addrs[id], s.q.nativeHint(fmt.Sprint("plan fill ", id)))
	}
	if err != nil {
		return faultcontrol.Result{}, err
	}
	want := s.expectation()
	want.inSync = req.Action == faultcontrol.RestartBroker
	result.Note = fmt.Sprintf("Broker %d %s.", id, event)
	if problem := s.problem(s.q.awaitCluster(ctx, want), want); problem != "" {
		result.Note += " Warning: " + problem
	}
	fmt.Println(result.Note)
	return result, nil
}

func (s *supervisor) stop(ctx context.Context, id int, sig syscall.Signal) error {
	switch {
	case !s.isRunning(id):
		return fmt.Errorf("broker %d is not running; start it with: %s", id, s.restartHint(id))
	case len(s.expectation().running) == 1:
		return fmt.Errorf("broker %d is the last running broker; start another one first, use %s, or stop the quickstart with Ctrl-C",
			id, faultcontrol.RestartBroker)
	}
	return s.children[id].end(ctx, sig)
}

// restart starts a broker with its address and data. One that is running is stopped first.
func (s *supervisor) restart(ctx context.Context, id int) error {
	if s.isRunning(id) {
		if err := s.children[id].end(ctx, syscall.SIGTERM); err != nil {
			return err
		}
	}
	if _, err := s.q.claimBrokerPort(member{ID: id, Port: s.portOf(id)}); err != nil {
		return err
	}
	return s.startBrokers(ctx, id)
}

// portOf returns the port that a broker has got in this run.
func (s *supervisor) portOf(id int) int { return int(netip.MustParseAddrPort(s.q.addrs[id]).Port()) }

// add starts a new broker and stores it in the layout.
func (s *supervisor) add(ctx context.Context, port *int) (id int, err error) {
	m := s.q.layout.next()
	if port != nil {
		m.Port = *port
	}
	// A broker that the user runs by hand may have the next id, also while it is down.
	seen := s.q.awaitCluster(ctx, s.expectation())
	if seen.view == nil {
		return 0, fmt.Errorf("cannot find an unused broker id: %w", seen.late)
	}
	for usesID(seen.view, int32(m.ID)) {
		m.ID++
	}
	for _, other := range s.q.layout.Brokers {
		if m.Port != 0 && m.Port == s.portOf(other.ID) {
			return 0, fmt.Errorf("port %d belongs to broker %d; choose another with --port", m.Port, other.ID)
		}
	}
	address, err := s.q.claimBrokerPort(m)
	if err != nil {
		return 0, fmt.Errorf("%w; choose another with --port", err)
	}
	// It is stored first and stays if its start fails: it may get replicas as soon as it registers.
	larger := s.q.layout.with(m)
	if err := larger.save(s.q.data); err != nil {
		return 0, err
	}
	s.q.layout = larger
	s.q.addrs[m.ID] = address
	s.access.addBroker(address)
	return m.ID, s.startBrokers(ctx, m.ID)
}

// usesID reports whether a broker with an id is live or has replicas.
func usesID(view *kmsg.MetadataResponse, id int32) bool {
	for _, topic := range view.Topics {
		for _, p := range topic.Partitions {
			if slices.Contains(p.Replicas, id) {
				return true
			}
		}
	}
	return liveBrokers(view).has(id)
}
