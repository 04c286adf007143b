// Package ports reserves TCP ports on the loopback address for servers that start later, or that
// stop and start again. The quickstart, barnabastest and the integration tests use it.
//
// A reservation is a socket that is bound but does not listen. Linux gives its port to no outgoing
// connection, no listener on port 0 and no other reservation, and refuses connections to it. A
// listener with SO_REUSEADDR, which Go and Java set, can still bind the port by its number, also in
// another process. Other systems do not allow that, so there a port is only found to be free.
package ports

import (
	"runtime"
	"syscall"
)

// Reservations holds ports until Release. The zero value is ready for use.
type Reservations struct{ sockets []int }

// Reserve reserves a port and returns its number. For port 0 the system picks a free one. A port that
// is in use or reserved gives syscall.EADDRINUSE.
func (r *Reservations) Reserve(port int) (int, error) {
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()
	fd, err := syscall.Socket(syscall.AF_INET, syscall.SOCK_STREAM, 0)
	if err != nil {
		return 0, err
	}
	syscall.CloseOnExec(fd)
	port, err = bind(fd, port)
	if err != nil {
		_ = syscall.Close(fd) // it has no data to lose
		return 0, err
	}
	r.sockets = append(r.sockets, fd)
	return port, nil
}

// bind returns the port that the socket has got. SO_REUSEADDR is set only afterwards, or two
// reservations could share a port.
func bind(fd, port int) (int, error) {
	if err := syscall.Bind(fd, &syscall.SockaddrInet4{Addr: [4]byte{127, 0, 0, 1}, Port: port}); err != nil {
		return 0, err
	}
	if err := syscall.SetsockoptInt(fd, syscall.SOL_SOCKET, syscall.SO_REUSEADDR, 1); err != nil {
		return 0, err
	}
	bound, err := syscall.Getsockname(fd)
	if err != nil {
		return 0, err
	}
	return bound.(*syscall.SockaddrInet4).Port, nil
}

// AllowListeners must be called between the last call of Reserve and the first listener. It releases
// the ports on systems where a reservation would keep the listener out.
func (r *Reservations) AllowListeners() {
	if runtime.GOOS != "linux" {
		r.Release()
	}
}

// Release ends all reservations. Listeners on the ports are not affected.
func (r *Reservations) Release() {
	for _, fd := range r.sockets {
		_ = syscall.Close(fd) // it has no data to lose
	}
	r.sockets = nil
}
