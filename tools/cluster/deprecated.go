package cluster

// AnswerError is the former name of ResponseError.
//
// Deprecated: Use ResponseError.
type AnswerError = ResponseError

// Answered is the former name of ErrorOf.
//
// Deprecated: Use ErrorOf.
func Answered(code int16, message *string) error { return ErrorOf(code, message) }
