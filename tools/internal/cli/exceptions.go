package cli

import (
	"errors"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/admin/cluster"
	"barnabas/admin/plan"
	"barnabas/textfile"
)

// The originals report errors as Java exceptions, and scripts look for them. Here errors are errors; this file knows under which name each goes out.

// ResponseError is a Kafka error code with the message that the broker gave beside it.
type ResponseError = cluster.AnswerError

// CheckResponse turns an error code and message of an answer into an error; nil for code 0.
func CheckResponse(code int16, message *string) error { return cluster.Answered(code, message) }

// BadArgument is a call that makes no sense, found after the arguments were parsed.
type BadArgument struct{ Reason string }

func (e *BadArgument) Error() string { return textfile.Screenful(e.Reason) }

// CommandFailed is an administrative command that cannot be done, OperationFailed one whose input is wrong; the originals keep them apart.
type (
	CommandFailed   struct{ Reason string }
	OperationFailed struct{ Reason string }
)

// Exception is an error under the name of the exception that the originals throw.
type Exception struct{ Class, Reason string }

func (e *Exception) Error() string { return textfile.Screenful(e.Reason) }

// UnsupportedRequest is a request, by its name in the originals' errors, that a broker does not serve.
type UnsupportedRequest struct{ Request string }

func (e *UnsupportedRequest) Error() string { return "The node does not support " + e.Request }

func (e *CommandFailed) Error() string   { return textfile.Screenful(e.Reason) }
func (e *OperationFailed) Error() string { return textfile.Screenful(e.Reason) }

// classes are exceptions whose names do not follow from the names of their codes.
var classes = map[int16]string{
	kerr.TopicAlreadyExists.Code:    "TopicExistsException",
	kerr.InvalidTopicException.Code: "InvalidTopicException",
	kerr.InvalidConfig.Code:         "InvalidConfigurationException",
	kerr.UnknownServerError.Code:    "UnknownServerException",
	kerr.RequestTimedOut.Code:       "TimeoutException",
	kerr.NotLeaderForPartition.Code: "NotLeaderOrFollowerException",
	kerr.NonEmptyGroup.Code:         "GroupNotEmptyException",
	kerr.KafkaStorageError.Code:     "KafkaStorageException",
	kerr.CorruptMessage.Code:        "CorruptRecordException",
	kerr.MessageTooLarge.Code:       "RecordTooLargeException",
	kerr.UnknownMemberID.Code:       "UnknownMemberIdException",
	kerr.InvalidGroupID.Code:        "InvalidGroupIdException",
	kerr.GroupIDNotFound.Code:       "GroupIdNotFoundException",

	kerr.DelegationTokenAuthDisabled.Code:        "DelegationTokenDisabledException",
	kerr.DelegationTokenRequestNotAllowed.Code:   "UnsupportedByAuthenticationException",
	kerr.DelegationTokenAuthorizationFailed.Code: "DelegationTokenAuthorizationException",
}

// ExceptionClass names the Java class that stands for an error in what the originals print.
func ExceptionClass(err error) string {
	var bad *BadArgument
	var failed *CommandFailed
	var operation *OperationFailed
	var tooFew *plan.TooFewBrokersError
	var named *Exception
	var unsupported *UnsupportedRequest
	var code *kerr.Error
	switch {
	case errors.As(err, &named):
		return named.Class
	case errors.As(err, &unsupported):
		return "org.apache.kafka.common.errors.UnsupportedVersionException"
	case errors.As(err, &tooFew):
		return "org.apache.kafka.common.errors.InvalidReplicationFactorException"
	case errors.As(err, &bad):
		return "java.lang.IllegalArgumentException"
	case errors.As(err, &failed) && Compat39():
		return "org.apache.kafka.server.common.AdminCommandFailedException"
	case errors.As(err, &failed):
		return "kafka.common.AdminCommandFailedException"
	case errors.As(err, &operation) && Compat39():
		return "org.apache.kafka.server.common.AdminOperationException"
	case errors.As(err, &operation):
		return "kafka.admin.AdminOperationException"
	case !errors.As(err, &code):
		return "org.apache.kafka.common.KafkaException"
	}
	const errorsPackage = "org.apache.kafka.common.errors."
	if class := classes[code.Code]; class != "" {
		return errorsPackage + class
	}
	var name strings.Builder
	for _, word := range strings.Split(strings.ToLower(code.Message), "_") {
		if word != "" {
			name.WriteString(strings.ToUpper(word[:1]) + word[1:])
		}
	}
	name.WriteString("Exception")
	return errorsPackage + name.String()
}

// StackTrace is an error as an exception prints itself, without the places in Java's code. What a broker answered arrives wrapped.
func StackTrace(err error) string {
	own := ExceptionClass(err) + ": " + err.Error() + "\n"
	var sum *SuppressedErrors
	if errors.As(err, &sum) {
		for _, other := range sum.Others {
			own += "\tSuppressed: " + ExceptionClass(other) + ": " + other.Error() + "\n"
		}
		return own
	}
	if FromBroker(err) {
		return "java.util.concurrent.ExecutionException: " + own + "Caused by: " + own
	}
	return own
}

// ExecutionFailure is the message of an error where the originals print that of what they waited for: what a broker answered is named by its class.
func ExecutionFailure(err error) string {
	if FromBroker(err) {
		return ExceptionClass(err) + ": " + err.Error()
	}
	return err.Error()
}

// FromBroker tells whether a broker answered the error.
func FromBroker(err error) bool {
	var answer *ResponseError
	return errors.As(err, &answer)
}

// BareError is an error that the originals print without a word before it.
type BareError struct{ Text string }

func (e *BareError) Error() string { return textfile.Screenful(e.Text) }

// ErrFailed makes the exit code 1, and prints nothing.
var ErrFailed = errors.New("what was asked for cannot be told")

// SuppressedErrors is a failure that sums up others; its trace lists them.
type SuppressedErrors struct {
	CommandFailed
	Others []error
}

func (e *SuppressedErrors) Unwrap() error { return &e.CommandFailed }

// ErrUnfinished makes the exit code 1 where BARNABAS_STRICT asks for it, and prints nothing.
var ErrUnfinished = errors.New("not all that was asked for is so")
