package record

import (
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
)

// Corrupt is the error for damaged bytes: a broken frame, a wrong checksum. On the wire it is
// CORRUPT_MESSAGE.
type Corrupt struct{ Reason string }

func (e *Corrupt) Error() string { return e.Reason }

// Unwrap returns the error code for clients.
func (e *Corrupt) Unwrap() error { return kerr.CorruptMessage }

func corruptf(format string, a ...any) error { return &Corrupt{Reason: fmt.Sprintf(format, a...)} }

// Invalid is the error for a batch that has a valid checksum but breaks a rule. Err is the error
// code for clients: INVALID_RECORD, INVALID_TIMESTAMP, UNSUPPORTED_COMPRESSION_TYPE or
// MESSAGE_TOO_LARGE.
type Invalid struct {
	Err     *kerr.Error
	Message string
	Reason  Reason
	// Records lists the invalid records (KIP-467), at most MaxRecordErrors. It is empty if the
	// batch as a whole is invalid.
	Records []RecordError
}

// RecordError is the error of one record of a batch.
type RecordError struct {
	Index   int32 // the record's position in the batch, from 0
	Message string
	Reason  Reason
}

// Reason is why a batch or record is invalid, as far as Kafka's metrics tell the reasons apart.
type Reason uint8

const (
	OtherReason Reason = iota
	MissingKey         // in a compacted topic
	WrongMagic
	WrongOffsetOrSequence
)

// MaxRecordErrors bounds Invalid.Records: a hundred-byte error for each seven-byte record would
// make a huge response.
const MaxRecordErrors = 1000

func (e *Invalid) Error() string { return e.Message }

// Unwrap returns the error code for clients.
func (e *Invalid) Unwrap() error { return e.Err }

func invalid(message string) error { return &Invalid{Err: kerr.InvalidRecord, Message: message} }

func invalidf(format string, a ...any) error {
	return invalid(fmt.Sprintf(format, a...))
}

// errorf returns the error of a batch that is invalid as a whole.
func (r Reason) errorf(format string, a ...any) error {
	return &Invalid{Err: kerr.InvalidRecord, Message: fmt.Sprintf(format, a...), Reason: r}
}

// errDecompressedTooLarge has the code that lets a producer split the batch.
func errDecompressedTooLarge(c Codec, l Limits) error {
	return &Invalid{Err: kerr.MessageTooLarge,
		Message: fmt.Sprintf("The %s batch decompresses to more than the limit of %d bytes", c, l.max())}
}

// decompressError maps a decompression failure to the batch's error. Apache Kafka returns
// UNKNOWN_SERVER_ERROR for bytes that do not decompress; they are the client's fault, and no retry
// fixes them, so the code here is INVALID_RECORD.
func decompressError(c Codec, err error) error {
	if _, ok := errors.AsType[*Invalid](err); ok {
		return err
	}
	return invalidf("Failed to decompress record stream: %s: %s", c, err)
}
