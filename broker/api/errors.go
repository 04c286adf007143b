package api

import (
	"context"
	"errors"
	"time"

	"github.com/sirupsen/logrus"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/base/logging"
	"barnabas/internal/protocol/refusal"
	"barnabas/internal/protocol/wire"
)

// errorCodeAndMessage returns the error code and message for the client. A timeout, usually of
// ZooKeeper, is REQUEST_TIMED_OUT.
func errorCodeAndMessage(err error) (int16, *string) {
	if isTimeout(err) {
		return kerr.RequestTimedOut.Code, nil
	}
	code, message := wire.Code(err)
	if refusal.IsForLog(err) {
		return code, nil
	}
	return code, message
}

func isTimeout(err error) bool {
	return errors.Is(err, context.DeadlineExceeded) || errors.Is(err, context.Canceled)
}

// logUnexpected logs the errors whose code does not tell the cause, once for each cause. Clients see
// only UNKNOWN_SERVER_ERROR or KAFKA_STORAGE_ERROR, so operators need the cause in the log.
func (d *Dispatcher) logUnexpected(doing string, errs ...error) {
	for _, err := range errs {
		if err == nil || isTimeout(err) {
			continue
		}
		code, coded := errors.AsType[*kerr.Error](err)
		level, cause := logrus.ErrorLevel, doing
		switch {
		case !coded:
			cause += logging.WithoutNumbers(err)
		case err == error(code):
			continue // a bare code has no cause to add
		case code == kerr.UnknownServerError:
			level = logrus.InfoLevel // Kafka refuses some invalid requests with this code
			cause += logging.WithoutNumbers(err)
		case code == kerr.KafkaStorageError:
			// The failed, full or damaged log has reported the details. One line connects them with
			// the requests that fail, however many partitions are affected.
			level = logrus.InfoLevel
		default:
			continue
		}
		if d.loggedCauses.IsNew(time.Now(), cause) {
			d.log.WithError(err).Log(level, doing+" failed")
		}
	}
}

// invalidAsInKafka logs once why a request is invalid, and returns UNKNOWN_SERVER_ERROR. That is
// the response to the requests for which Kafka throws an unexpected exception.
func (d *Dispatcher) invalidAsInKafka(c *call, why string) *kerr.Error {
	name := kmsg.NameForKey(c.header.Key)
	if d.loggedCauses.IsNew(time.Now(), name+why) {
		d.log.Infof("Refused the %s request of client %q at %s with UNKNOWN_SERVER_ERROR: %s", name, c.clientID(), c.Conn.Remote, why)
	}
	return kerr.UnknownServerError
}

const (
	fromKRaftController = "it is from a KRaft controller"
	unknownIsolation    = "its isolation level is neither 0 nor 1"
)
