package main

import (
	"net"
	"time"
)

var (
	listen    = fs.String("listen", "", "delay: the proxy's address")
	roundTrip = fs.Duration("round-trip", 50*time.Millisecond, "delay: the time added to a round trip")
)

// A connection has at most 4 MiB in flight, which is Linux's default limit of a send buffer.
const chunkBytes, chunksInFlight = 64 << 10, 64

// delay is a TCP proxy to -b that stands for a long link. It runs until it is killed.
func delay() {
	ln, err := net.Listen("tcp", *listen)
	check(err)
	for {
		near, err := ln.Accept()
		check(err)
		far, err := net.Dial("tcp", *addr)
		if err != nil {
			near.Close()
			continue
		}
		go forward(near, far)
		go forward(far, near)
	}
}

// forward delivers each chunk after half a round trip, and reuses its buffer after the other half,
// when its acknowledgement would have arrived.
func forward(from, to net.Conn) {
	type chunk struct {
		data []byte
		due  time.Time
	}
	sent, free := make(chan chunk, chunksInFlight), make(chan chunk, chunksInFlight)
	for range chunksInFlight {
		free <- chunk{data: make([]byte, chunkBytes)}
	}
	go func() {
		defer to.Close()
		for c := range sent {
			time.Sleep(time.Until(c.due))
			if _, err := to.Write(c.data); err != nil {
				from.Close()
			}
			free <- chunk{c.data[:chunkBytes], c.due.Add(*roundTrip / 2)}
		}
	}()
	defer close(sent)
	for c := range free {
		time.Sleep(time.Until(c.due))
		size, err := from.Read(c.data)
		if err != nil {
			return
		}
		sent <- chunk{c.data[:size], time.Now().Add(*roundTrip / 2)}
	}
}
