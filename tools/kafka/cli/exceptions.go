package cli

import (
	"errors"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/config/textfile"
	"barnabas/tools/cluster"
	"barnabas/tools/plan"
)

// Kafka's tools report errors as Java exceptions, and scripts match their names. This file maps
// errors to exception classes.

// ResponseError is a Kafka error code with the broker's message.
type ResponseError = cluster.ResponseError

// CheckResponse turns a response's error code and message into an error, or nil for code 0.
func CheckResponse(code int16, message *string) error { return cluster.ErrorOf(code, message) }

// ArgumentError is an invalid argument found after parsing: an IllegalArgumentException.
type ArgumentError struct{ Reason string }

func (e *ArgumentError) Error() string { return textfile.Screenful(e.Reason) }

// AdminCommandError is Kafka's AdminCommandFailedException, and AdminOperationError its
// AdminOperationException.
type (
	AdminCommandError   struct{ Reason string }
	AdminOperationError struct{ Reason string }
)

// Exception is an error printed as the given exception class.
type Exception struct{ Class, Reason string }

func (e *Exception) Error() string { return textfile.Screenful(e.Reason) }

// UnsupportedRequest is a request that a broker does not serve, named as in Kafka's errors.
type UnsupportedRequest struct{ Request string }

func (e *UnsupportedRequest) Error() string { return "The node does not support " + e.Request }

func (e *AdminCommandError) Error() string   { return textfile.Screenful(e.Reason) }
func (e *AdminOperationError) Error() string { return textfile.Screenful(e.Reason) }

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

	kerr.StaleControllerEpoch.Code:      "ControllerMovedException",
	kerr.OffsetMetadataTooLarge.Code:    "OffsetMetadataTooLarge",
	kerr.NetworkException.Code:          "NetworkException",
	kerr.RecordListTooLarge.Code:        "RecordBatchTooLargeException",
	kerr.OutOfOrderSequenceNumber.Code:  "OutOfOrderSequenceException",
	kerr.DuplicateSequenceNumber.Code:   "DuplicateSequenceException",
	kerr.InvalidProducerIDMapping.Code:  "InvalidPidMappingException",
	kerr.InvalidTransactionTimeout.Code: "InvalidTxnTimeoutException",
	kerr.FetchSessionTopicIDError.Code:  "FetchSessionTopicIdException",

	kerr.TopicAuthorizationFailed.Code:           "TopicAuthorizationException",
	kerr.GroupAuthorizationFailed.Code:           "GroupAuthorizationException",
	kerr.ClusterAuthorizationFailed.Code:         "ClusterAuthorizationException",
	kerr.TransactionalIDAuthorizationFailed.Code: "TransactionalIdAuthorizationException",
	kerr.SaslAuthenticationFailed.Code:           "SaslAuthenticationException",
	kerr.PrincipalDeserializationFailure.Code:    "PrincipalDeserializationException",
	kerr.DelegationTokenAuthDisabled.Code:        "DelegationTokenDisabledException",
	kerr.DelegationTokenRequestNotAllowed.Code:   "UnsupportedByAuthenticationException",
	kerr.DelegationTokenAuthorizationFailed.Code: "DelegationTokenAuthorizationException",
}

// ExceptionClass returns the Java class that Kafka's tools print for an error.
func ExceptionClass(err error) string {
	var bad *ArgumentError
	var failed *AdminCommandError
	var operation *AdminOperationError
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
	case code.Code == kerr.InvalidRecord.Code:
		return "org.apache.kafka.common.InvalidRecordException"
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

// StackTrace formats an error as a Java stack trace without frames. A broker's error is wrapped in
// an ExecutionException.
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

// ExecutionFailure returns an error's message as an ExecutionException has it: a broker's error is
// prefixed with its class.
func ExecutionFailure(err error) string {
	if FromBroker(err) {
		return ExceptionClass(err) + ": " + err.Error()
	}
	return err.Error()
}

// FromBroker reports whether the error came in a broker's response.
func FromBroker(err error) bool {
	var response *ResponseError
	return errors.As(err, &response)
}

// BareError is an error that Kafka's tools print without a prefix.
type BareError struct{ Text string }

func (e *BareError) Error() string { return textfile.Screenful(e.Text) }

// ExplainNoShareGroups replaces the client's error for a broker that lacks the share group APIs.
func ExplainNoShareGroups(err error) error {
	if err != nil && strings.Contains(err.Error(), "broker is too old") { // kgo does not export it
		return &UnsupportedRequest{"share groups: add share to the brokers' group.coordinator.rebalance.protocols"}
	}
	return err
}

// ErrFailed makes the exit code 1, and prints nothing.
var ErrFailed = errors.New("the command failed")

// SuppressedErrors is an error with suppressed errors, which its stack trace lists.
type SuppressedErrors struct {
	AdminCommandError
	Others []error
}

func (e *SuppressedErrors) Unwrap() error { return &e.AdminCommandError }

// ErrIncomplete is a failure after which Kafka's tool exits with 0, and prints nothing. The tool
// decides on its exit code by [Strict] and [Lenient].
var ErrIncomplete = errors.New("the command did not complete")
