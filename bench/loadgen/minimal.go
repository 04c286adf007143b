package main

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"os"
	"slices"
	"syscall"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// minimal is the least that a server can do for `many -minimal`. One loop reads the requests of all
// ready connections, checksums each, appends it to one of -parts files, and sends a prepared response.
// It prints its port, and runs until it is killed.
func minimal() {
	listener, port := listenOnLoopback()
	epoll, err := syscall.EpollCreate1(0)
	check(err)
	watch := func(fd int) {
		check(syscall.EpollCtl(epoll, syscall.EPOLL_CTL_ADD, fd, &syscall.EpollEvent{Events: syscall.EPOLLIN, Fd: int32(fd)}))
	}
	watch(listener)
	fmt.Println(port)

	logs, response := newMinimalLogs(), minimalResponse()
	conns := map[int]*minimalConn{}
	var events [128]syscall.EpollEvent
	var complete []*minimalConn
	for {
		n, _ := syscall.EpollWait(epoll, events[:], -1) // only a signal makes it fail
		complete = complete[:0]
		for _, e := range events[:max(n, 0)] {
			if fd := int(e.Fd); fd == listener {
				c := acceptMinimal(listener, &logs[len(conns)%len(logs)])
				conns[c.fd] = c
				watch(c.fd)
			} else if conns[fd].read() {
				complete = append(complete, conns[fd])
			}
		}
		for _, c := range complete {
			c.appendRequest()
		}
		for _, c := range complete {
			_, _ = syscall.Write(c.fd, response) // the next read notices a closed connection
		}
	}
}

func listenOnLoopback() (fd, port int) {
	fd, err := syscall.Socket(syscall.AF_INET, syscall.SOCK_STREAM, 0)
	check(err)
	check(syscall.Bind(fd, &syscall.SockaddrInet4{Addr: [4]byte{127, 0, 0, 1}}))
	check(syscall.Listen(fd, 4096))
	bound, err := syscall.Getsockname(fd)
	check(err)
	return fd, bound.(*syscall.SockaddrInet4).Port
}

func minimalResponse() []byte {
	body := kmsg.ProduceResponse{Version: produceVersion(), Topics: []kmsg.ProduceResponseTopic{
		{Topic: *topic, Partitions: make([]kmsg.ProduceResponseTopicPartition, 1)},
	}}
	response := body.AppendTo(make([]byte, 8))
	binary.BigEndian.PutUint32(response, uint32(len(response)-4))
	return response
}

type minimalLog struct {
	file *os.File
	size int64
}

// newMinimalLogs returns -parts files in -dir, which vanish with the process.
func newMinimalLogs() []minimalLog {
	logs := make([]minimalLog, *parts)
	for i := range logs {
		f, err := os.CreateTemp(*dir, "minimal")
		check(err)
		check(os.Remove(f.Name()))
		logs[i].file = f
	}
	return logs
}

// minimalConn is a connection whose client has one request in flight.
type minimalConn struct {
	fd      int
	log     *minimalLog
	request []byte // the bytes that have arrived
}

func acceptMinimal(listener int, log *minimalLog) *minimalConn {
	fd, _, err := syscall.Accept(listener)
	check(err)
	check(syscall.SetsockoptInt(fd, syscall.IPPROTO_TCP, syscall.TCP_NODELAY, 1))
	return &minimalConn{fd: fd, log: log}
}

// read reads once, and reports whether the request is complete. It closes a connection that has ended.
func (c *minimalConn) read() bool {
	c.request = slices.Grow(c.request, 2<<10)
	n, _ := syscall.Read(c.fd, c.request[len(c.request):cap(c.request)])
	if n <= 0 {
		check(syscall.Close(c.fd))
		return false
	}
	c.request = c.request[:len(c.request)+n]
	return len(c.request) >= 4 && len(c.request) >= 4+int(binary.BigEndian.Uint32(c.request))
}

func (c *minimalConn) appendRequest() {
	binary.BigEndian.PutUint32(c.request, crc32.Checksum(c.request[4:], castagnoli))
	n, err := c.log.file.WriteAt(c.request, c.log.size)
	check(err)
	c.log.size += int64(n)
	c.request = c.request[:0]
}
