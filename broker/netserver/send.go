package netserver

import (
	"fmt"
	"net"

	"barnabas/internal/host/sockets"
	"barnabas/internal/host/vfs"
	"barnabas/internal/protocol/wire"
)

// sender puts responses on a socket, whole and in order. It is used by one goroutine at a time.
type sender interface {
	// send writes the responses of a list. After an error the connection is unusable.
	send(list *exchange) error
	// offer is a non-blocking send for small responses. If it does not write the whole list, the
	// caller must call send with the same list, which continues where offer stopped.
	offer(list *exchange) (whole bool, err error)
}

// maxCopiedRangeBytes is the largest file range that is read into memory and sent together with the
// bytes around it. Up to this size, the copy is cheaper than a separate system call.
const maxCopiedRangeBytes = 64 << 10

// maxScratch bounds the memory in which one send gathers small pieces of files.
const maxScratch = 64 << 10

// scratchBytes returns how much a send may gather now. A slow client keeps that memory for long, so it
// gets little unless its socket has a grant.
func scratchBytes(queues *sockets.Socket) int {
	if queues.Roomy() {
		return maxScratch
	}
	return sockets.SendAllowance
}

// responseSizes returns how many bytes of the responses are in memory, and how many are in files.
func responseSizes(list *exchange) (bytes, ofFiles int64) {
	for x := list; x != nil; x = x.next {
		bytes += x.size
		for i := range x.response.Parts {
			ofFiles += max(0, x.response.Parts[i].Range.Length)
		}
	}
	return bytes, ofFiles
}

// copySender sends over any net.Conn by copying through memory. It combines small pieces, since
// over TLS each write costs at least one record and one system call.
type copySender struct {
	socket   net.Conn
	touch    func()
	queues   *sockets.Socket
	gathered []byte // a pooled buffer with the bytes collected during one send
}

func (s *copySender) send(list *exchange) error {
	s.gathered = wire.GetBuffer(scratchBytes(s.queues))
	err := s.gather(list)
	if err == nil {
		err = s.flushGathered()
	}
	wire.PutBuffer(s.gathered)
	s.gathered = nil
	return err
}

func (s *copySender) gather(list *exchange) error {
	for x := list; x != nil; x = x.next {
		for i := range x.response.Parts {
			part := &x.response.Parts[i]
			if err := s.add(part.Bytes); err != nil {
				return err
			}
			if err := s.addRange(part.Range); err != nil {
				return err
			}
		}
	}
	return nil
}

func (s *copySender) add(p []byte) error {
	if len(p) > cap(s.gathered)-len(s.gathered) {
		if err := s.flushGathered(); err != nil {
			return err
		}
		if len(p) >= cap(s.gathered) {
			return s.write(p)
		}
	}
	s.gathered = append(s.gathered, p...)
	return nil
}

func (s *copySender) addRange(r vfs.FileRange) error {
	for r.Length > 0 {
		free := s.gathered[len(s.gathered):cap(s.gathered)]
		if len(free) == 0 {
			if err := s.flushGathered(); err != nil {
				return err
			}
			continue
		}
		piece := free[:min(r.Length, int64(len(free)))]
		if err := r.ReadInto(piece); err != nil {
			return fmt.Errorf("cannot read records to send: %w", err)
		}
		s.gathered = s.gathered[:len(s.gathered)+len(piece)]
		r.Offset += int64(len(piece))
		r.Length -= int64(len(piece))
	}
	return nil
}

func (s *copySender) flushGathered() error {
	if len(s.gathered) == 0 {
		return nil
	}
	err := s.write(s.gathered)
	s.gathered = s.gathered[:0]
	if size := scratchBytes(s.queues); cap(s.gathered) >= 2*size {
		wire.PutBuffer(s.gathered)
		s.gathered = wire.GetBuffer(size)
	}
	return err
}

// offer writes nothing, since a net.Conn cannot tell whether a write would block.
func (s *copySender) offer(*exchange) (bool, error) { return false, nil }

func (s *copySender) write(p []byte) error {
	_, err := s.socket.Write(p)
	s.touch()
	return err
}
