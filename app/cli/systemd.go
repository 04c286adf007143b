package cli

import (
	"net"
	"os"

	"github.com/sirupsen/logrus"
)

// takeNotifySocket returns the function that tells systemd that a unit of Type=notify has started;
// see sd_notify(3). It keeps the socket from child processes.
func takeNotifySocket(log *logrus.Entry) (reportStart func()) {
	const variable = "NOTIFY_SOCKET"
	socket := os.Getenv(variable)
	if socket == "" {
		return func() {}
	}
	_ = os.Unsetenv(variable) // the name is valid
	return func() {
		conn, err := net.Dial("unixgram", socket)
		if err == nil {
			defer conn.Close()
			_, err = conn.Write([]byte("READY=1"))
		}
		if err != nil {
			log.Warnf("Cannot report the start to systemd: %v", err)
		}
	}
}
