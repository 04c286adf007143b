package auth

// Verdict is the former name of Action.
//
// Deprecated: Use Action.
type Verdict = Action
