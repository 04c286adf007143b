package acl

import (
	"errors"
	"net/netip"
	"regexp"
	"strconv"
	"strings"
)

// This file reads the address ranges that the host of an ACL may be since Kafka 4.4 (KIP-1276).

// IsRange reports whether the host of an ACL is meant as a range, valid or not.
func IsRange(host string) bool { return strings.Contains(host, "/") }

// As in Kafka, leading zeros are allowed and do not mean octal.
var ipv4Range = regexp.MustCompile(`^(\d{1,3})\.(\d{1,3})\.(\d{1,3})\.(\d{1,3})/(\d{1,2})$`)

// ParseRange reads a range. The address may have bits set after the prefix. With an error, the result
// contains no address.
func ParseRange(host string) (netip.Prefix, error) {
	text, length, _ := strings.Cut(host, "/")
	if m := ipv4Range.FindStringSubmatch(host); m != nil {
		for i, octet := range m[1:5] {
			n, _ := strconv.Atoi(octet) // it has only digits
			m[1+i] = strconv.Itoa(n)
		}
		text = strings.Join(m[1:5], ".")
	} else if !strings.Contains(text, ":") {
		return netip.Prefix{}, errMalformed
	} else if strings.HasPrefix(text, "[") && strings.HasSuffix(text, "]") {
		text = text[1 : len(text)-1]
	}
	address, err := netip.ParseAddr(text)
	bits, bitsErr := strconv.Atoi(length)
	switch {
	case err != nil || bitsErr != nil:
		return netip.Prefix{}, errMalformed
	case address.Is4In6():
		return netip.Prefix{}, errors.New("an IPv4-mapped address matches no client; write the range in IPv4")
	case bits < 0 || bits > address.BitLen():
		return netip.Prefix{}, errors.New("the prefix length must be from 0 to " + strconv.Itoa(address.BitLen()))
	}
	return address.Prefix(bits)
}

var errMalformed = errors.New("expected an IP address and a prefix length, such as 10.0.0.0/8 or 2001:db8::/32")

// RangeContains reports whether a client's address is in a range. IPv6 ranges have no IPv4 addresses,
// and a zone is ignored.
func RangeContains(r netip.Prefix, host string) bool {
	host, _, _ = strings.Cut(host, "%")
	address, err := netip.ParseAddr(host)
	return err == nil && r.Contains(address.Unmap())
}
