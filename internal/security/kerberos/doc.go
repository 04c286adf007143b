// Package kerberos implements Kerberos 5 (RFC 4120) for the SASL mechanism GSSAPI (RFC 4121, RFC
// 4752). It has both sides of the exchange as state machines over bytes, a client's tickets, a
// server's keytab, and the rules that map principals to short names. Messages and ciphers come from
// the gokrb5 library. Every call that passes untrusted input to gokrb5 is wrapped in the function
// guarded, which turns a panic into an error.
package kerberos
