package main

import (
	"bufio"
	"fmt"
	"hash/crc32"
	"io"
	"net"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// The least that three Go processes can do for replicated traffic. Each checksums a batch and appends
// it to one of -parts files. The leader also sends it to both followers, waits for their
// acknowledgements, acknowledges it to the producer, and sends it to a consumer.

// minimalReplicas sends -rate batches of -size bytes a second through three such processes.
func minimalReplicas() {
	var replicas []*exec.Cmd
	startReplica := func(followers ...string) (address string) {
		replica := exec.Command(os.Args[0], "minimal-replica", "-dir", *dir, "-parts", strconv.Itoa(*parts),
			"-size", strconv.Itoa(*size), "-b", strings.Join(followers, " "))
		replica.Stderr = os.Stderr
		output, err := replica.StdoutPipe()
		check(err)
		check(replica.Start())
		replicas = append(replicas, replica)
		line, err := bufio.NewReader(output).ReadString('\n')
		check(err)
		return strings.TrimSpace(line)
	}
	leader := startReplica(startReplica(), startReplica())
	producer, consumer := mustDial(leader), mustDial(leader)

	batch, ack := make([]byte, *size), make([]byte, 1)
	var latencies []time.Duration
	began := time.Now()
	pace(func(i int) {
		mustWrite(producer, batch)
		mustRead(producer, ack)
		mustRead(consumer, batch)
		latencies = append(latencies, time.Since(began)-time.Duration(i)*time.Second/time.Duration(*rate))
	})
	took := time.Since(began)
	check(producer.Close())
	for _, replica := range replicas {
		check(replica.Wait())
	}
	m := dists(latencies)
	m["broker_cores"] = cpu(syscall.RUSAGE_CHILDREN) / took.Seconds()
	m["batches_s"] = float64(len(latencies)) / took.Seconds()
	out(m)
}

// minimalReplica is one of those processes: the leader if -b names followers. It prints its address,
// and ends with the connection from which it gets the batches.
func minimalReplica() {
	logs := newMinimalLogs()
	var followers []net.Conn
	for address := range strings.FieldsSeq(*addr) {
		followers = append(followers, mustDial(address))
	}
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	check(err)
	fmt.Println(listener.Addr())
	source, err := listener.Accept()
	check(err)
	var consumer net.Conn
	if len(followers) > 0 {
		consumer, err = listener.Accept()
		check(err)
	}

	batch, ack := make([]byte, *size), make([]byte, 1)
	for i := 0; ; i++ {
		if _, err := io.ReadFull(source, batch); err != nil {
			return
		}
		batch[0] = byte(crc32.Checksum(batch, castagnoli))
		logs[i%len(logs)].append(batch)
		for _, follower := range followers {
			mustWrite(follower, batch)
		}
		for _, follower := range followers {
			mustRead(follower, ack)
		}
		mustWrite(source, ack)
		if consumer != nil {
			mustWrite(consumer, batch)
		}
	}
}

func mustDial(address string) net.Conn {
	c, err := net.Dial("tcp", address)
	check(err)
	return c
}

func mustWrite(c net.Conn, p []byte) {
	_, err := c.Write(p)
	check(err)
}

func mustRead(c net.Conn, p []byte) {
	_, err := io.ReadFull(c, p)
	check(err)
}
