package main

import (
	"bufio"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"io"
	"net"
	"os"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// minimal is the least that a Go server can do for `many -minimal`: a goroutine for each connection
// reads a request, checksums it, appends it to one of -parts files, and sends a prepared response. It
// prints its port, and runs until it is killed.
func minimal() {
	logs := newMinimalLogs()
	body := kmsg.ProduceResponse{Version: produceVersion(), Topics: []kmsg.ProduceResponseTopic{
		{Topic: *topic, Partitions: make([]kmsg.ProduceResponseTopicPartition, 1)},
	}}
	response := body.AppendTo(make([]byte, 8))
	binary.BigEndian.PutUint32(response, uint32(len(response)-4))

	listener, err := net.Listen("tcp", "127.0.0.1:0")
	check(err)
	fmt.Println(listener.Addr().(*net.TCPAddr).Port)
	for i := 0; ; i++ {
		c, err := listener.Accept()
		check(err)
		go logs[i%len(logs)].serve(c, response)
	}
}

type minimalLog struct {
	mu   sync.Mutex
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

func (l *minimalLog) serve(c net.Conn, response []byte) {
	defer c.Close()
	in, frame := bufio.NewReader(c), []byte(nil)
	for {
		length, err := in.Peek(4)
		if err != nil {
			return
		}
		size := 4 + int(binary.BigEndian.Uint32(length))
		frame = slices.Grow(frame[:0], size)[:size]
		if _, err := io.ReadFull(in, frame); err != nil {
			return
		}
		binary.BigEndian.PutUint32(frame, crc32.Checksum(frame[4:], castagnoli))
		l.append(frame)
		if _, err := c.Write(response); err != nil {
			return
		}
	}
}

func (l *minimalLog) append(p []byte) {
	l.mu.Lock()
	defer l.mu.Unlock()
	_, err := l.file.WriteAt(p, l.size)
	check(err)
	l.size += int64(len(p))
}
