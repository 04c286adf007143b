//go:build race

package netserver

// raceDetector turns raw system calls off: the detector learns only from ordinary ones that a
// write to a socket happens before the read at its other end.
const raceDetector = true
