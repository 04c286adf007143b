package main

import (
	"io"
	"net"
	"os"
	"os/exec"
	"time"
)

// echo measures round trips to another process at -rate. Run beside a workload, it shows the
// latency that the machine adds to any program under that load.
func echo() {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	check(err)
	far := exec.Command(os.Args[0], "peer", "-topic", "echo", "-b", ln.Addr().String())
	check(far.Start())
	c, err := ln.Accept()
	check(err)
	buf := make([]byte, *size)
	var trips []time.Duration
	began := time.Now()
	pace(func(i int) {
		_, err := c.Write(buf)
		check(err)
		_, err = io.ReadFull(c, buf)
		check(err)
		// From the planned time, so that a stall counts for each trip that it delays.
		trips = append(trips, time.Since(began)-time.Duration(i)*time.Second/time.Duration(*rate))
	})
	check(c.Close())
	check(far.Wait())
	out(dists(trips))
}
