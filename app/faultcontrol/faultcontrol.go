// Package faultcontrol carries the commands that change a running quickstart's cluster, or break it
// on purpose.
//
// A connection has one request and one response, both JSON. The server listens on loopback, and
// its address ends with a random token that each request must repeat. A web page can send only
// HTTP, which is not JSON, and other users of the machine lack the token.
package faultcontrol

import (
	"context"
	"crypto/rand"
	"crypto/subtle"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"strings"
	"time"

	"barnabas/app/faults"
)

const (
	maxMessageBytes = 64 << 10
	timeout         = 2 * time.Minute
)

// The actions of a request, which are also the names of the commands.
const (
	AddFault      = "add-fault"
	FaultHits     = "fault-hits"
	ClearFaults   = "clear-faults"
	StopBroker    = "stop-broker"
	CrashBroker   = "crash-broker"
	RestartBroker = "restart-broker"
	AddBroker     = "add-broker"
	Leader        = "leader"
	Coordinator   = "coordinator"
)

// ChangesBrokers reports whether an action is one that a quickstart with a process for each broker has.
func ChangesBrokers(action string) bool {
	return action == StopBroker || action == CrashBroker || action == RestartBroker || action == AddBroker
}

// Request is one command.
type Request struct {
	Token, Action string
	Rule          faults.Rule
	ID            int    // of a broker or a fault
	Name          string // of a topic or a group
	Partition     int
	MoveTo        *int // the new leader or coordinator
	Port          *int // of a new broker; nil: the next one
}

// Result is what a command prints.
type Result struct {
	Number *int   // an id or a count, for standard output
	Note   string // for standard error
}

// Handler runs a request that has the right token. It is called from several goroutines.
type Handler func(context.Context, Request) (Result, error)

type response struct {
	Result
	Error string
}

type server struct {
	handle Handler
	token  string
}

// Serve takes commands until ctx ends, and returns the address for Send.
func Serve(ctx context.Context, handle Handler) (address string, err error) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return "", err
	}
	context.AfterFunc(ctx, func() { _ = listener.Close() })
	s := &server{handle: handle, token: rand.Text()}
	go func() {
		for ctx.Err() == nil {
			if conn, err := listener.Accept(); err == nil {
				go s.respond(ctx, conn)
			} else {
				time.Sleep(100 * time.Millisecond) // out of file descriptors
			}
		}
	}()
	return listener.Addr().String() + "/" + s.token, nil
}

func (s *server) respond(ctx context.Context, conn net.Conn) {
	defer conn.Close()
	_ = conn.SetReadDeadline(time.Now().Add(timeout))
	var req Request
	if json.NewDecoder(io.LimitReader(conn, maxMessageBytes)).Decode(&req) != nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	result, err := s.apply(ctx, req)
	resp := response{Result: result}
	if err != nil {
		resp = response{Error: err.Error()}
	}
	_ = json.NewEncoder(conn).Encode(resp) // the client reports a missing response
}

func (s *server) apply(ctx context.Context, req Request) (Result, error) {
	if subtle.ConstantTimeCompare([]byte(req.Token), []byte(s.token)) != 1 {
		return Result{}, errors.New("the token in the control address is not this quickstart's")
	}
	return s.handle(ctx, req)
}

// Send runs a command.
func Send(address string, req Request) (Result, error) {
	address, req.Token, _ = strings.Cut(address, "/")
	if at, err := netip.ParseAddrPort(address); err != nil || !at.Addr().IsLoopback() || req.Token == "" {
		return Result{}, errors.New("--control or BARNABAS_CONTROL must be the 127.0.0.1:PORT/TOKEN that 'barnabas quickstart --temporary --faults' prints")
	}
	conn, err := net.DialTimeout("tcp", address, timeout)
	if err != nil {
		return Result{}, fmt.Errorf("cannot reach the quickstart: %w", err)
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(2 * timeout))
	var resp response
	if err = json.NewEncoder(conn).Encode(req); err == nil {
		err = json.NewDecoder(io.LimitReader(conn, maxMessageBytes)).Decode(&resp)
	}
	if err != nil {
		return Result{}, fmt.Errorf("no response from a quickstart at %s: %w", address, err)
	}
	if resp.Error != "" {
		return Result{}, errors.New(resp.Error)
	}
	return resp.Result, nil
}
