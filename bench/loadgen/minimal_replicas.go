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
	"unsafe"
)

// The least that three processes can do for replicated traffic. Each checksums a batch and appends
// it to one of -parts files. The leader also sends it to both followers, waits for their
// acknowledgements, acknowledges it to the producer, and sends it to a consumer. Each has one thread
// that blocks in raw system calls, because Go's scheduler and poller would double its CPU time.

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
	producer := blocking(mustDial(leader))
	consumer := blocking(mustDial(leader))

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
	check(producer.file.Close())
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
	var followers []blockingConn
	for address := range strings.FieldsSeq(*addr) {
		followers = append(followers, blocking(mustDial(address)))
	}
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	check(err)
	fmt.Println(listener.Addr())
	source := mustAccept(listener)
	var consumers []blockingConn
	if len(followers) > 0 {
		consumers = append(consumers, mustAccept(listener))
	}

	batch, ack := make([]byte, *size), make([]byte, 1)
	for i := 0; ; i++ {
		if _, err := io.ReadFull(source, batch); err != nil {
			return
		}
		batch[0] = byte(crc32.Checksum(batch, castagnoli))
		mustWrite(blockingConn{logs[i%len(logs)].file}, batch)
		for _, follower := range followers {
			mustWrite(follower, batch)
		}
		for _, follower := range followers {
			mustRead(follower, ack)
		}
		mustWrite(source, ack)
		for _, consumer := range consumers {
			mustWrite(consumer, batch)
		}
	}
}

// blockingConn reads and writes a socket or a file without telling Go's scheduler.
type blockingConn struct{ file *os.File }

// blocking takes a connection away from Go's poller.
func blocking(c net.Conn) blockingConn {
	raw, err := c.(*net.TCPConn).SyscallConn()
	check(err)
	var fd int
	check(raw.Control(func(polled uintptr) { fd, err = syscall.Dup(int(polled)) }))
	check(err)
	check(c.Close())
	check(syscall.SetNonblock(fd, false))
	return blockingConn{os.NewFile(uintptr(fd), "socket")}
}

func (c blockingConn) Read(p []byte) (int, error) {
	n, err := c.call(syscall.SYS_READ, p)
	if n == 0 && err == nil {
		return 0, io.EOF
	}
	return n, err
}

func (c blockingConn) Write(p []byte) (int, error) {
	for written := 0; written < len(p); {
		n, err := c.call(syscall.SYS_WRITE, p[written:])
		if err != nil {
			return written, err
		}
		written += n
	}
	return len(p), nil
}

func (c blockingConn) call(number uintptr, p []byte) (int, error) {
	for {
		n, _, errno := syscall.RawSyscall(number, c.file.Fd(), uintptr(unsafe.Pointer(&p[0])), uintptr(len(p)))
		if errno == 0 {
			return int(n), nil
		}
		if errno != syscall.EINTR {
			return 0, errno
		}
	}
}

func mustAccept(listener net.Listener) blockingConn {
	c, err := listener.Accept()
	check(err)
	return blocking(c)
}

func mustDial(address string) net.Conn {
	c, err := net.Dial("tcp", address)
	check(err)
	return c
}

func mustWrite(w io.Writer, p []byte) {
	_, err := w.Write(p)
	check(err)
}

func mustRead(r io.Reader, p []byte) {
	_, err := io.ReadFull(r, p)
	check(err)
}
