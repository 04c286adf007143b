package ssl

import (
	"bytes"
	"encoding/asn1"
	"encoding/hex"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"
)

// attributes are the keywords that RFC 2253 gives to attribute types. Others are written as
// numbers.
var attributes = map[string]string{
	"2.5.4.3": "CN", "2.5.4.6": "C", "2.5.4.7": "L", "2.5.4.8": "ST", "2.5.4.9": "STREET", "2.5.4.10": "O", "2.5.4.11": "OU",
	"0.9.2342.19200300.100.1.1": "UID", "0.9.2342.19200300.100.1.25": "DC",
}

type attribute struct {
	Type  asn1.ObjectIdentifier
	Value asn1.RawValue
}

// DistinguishedName formats a DER-encoded name as Java's X500Principal.getName does: in the form of
// RFC 2253, with the last component first. Kafka uses this string as the principal name.
func DistinguishedName(der []byte) (string, error) {
	var parts []asn1.RawValue
	if rest, err := asn1.Unmarshal(der, &parts); err != nil || len(rest) > 0 {
		return "", fmt.Errorf("distinguished name: %w", ErrMalformed)
	}
	var text strings.Builder
	for i, part := range slices.Backward(parts) {
		var set []attribute
		if rest, err := asn1.UnmarshalWithParams(part.FullBytes, &set, "set"); err != nil || len(rest) > 0 {
			return "", fmt.Errorf("distinguished name: %w", ErrMalformed)
		}
		if i < len(parts)-1 {
			text.WriteByte(',')
		}
		for j, a := range set {
			if j > 0 {
				text.WriteByte('+')
			}
			text.WriteString(a.text())
		}
	}
	return text.String(), nil
}

func (a attribute) text() string {
	kind := a.Type.String()
	keyword, known := attributes[kind]
	if known {
		kind = keyword
	}
	if value, readable := stringValue(a.Value); known && readable {
		return kind + "=" + escape(value)
	}
	return kind + "=#" + hex.EncodeToString(a.Value.FullBytes)
}

// stringValue decodes an attribute value of one of the ASN.1 string types. Like Java 17, it reads
// every type as UTF-8, even a BMPString, because existing ACLs contain the names that Java
// produced.
func stringValue(v asn1.RawValue) (string, bool) {
	if v.Class != asn1.ClassUniversal {
		return "", false
	}
	switch v.Tag {
	case asn1.TagUTF8String, asn1.TagPrintableString, asn1.TagIA5String, asn1.TagT61String, asn1.TagGeneralString, asn1.TagBMPString:
		return decodeUTF8(v.Bytes), true
	}
	return "", false
}

// decodeUTF8 decodes as Java does: one U+FFFD replaces each incomplete sequence or surrogate.
func decodeUTF8(b []byte) string {
	var out strings.Builder
	for len(b) > 0 {
		r, size := utf8.DecodeRune(b)
		if r == utf8.RuneError && size == 1 {
			sequence := bytes.Clone(b[:min(len(b), utf8.UTFMax)])
			// 0xed begins a surrogate. Replace it with an ordinary lead byte, so that the loop
			// below finds the length of the three-byte sequence.
			if sequence[0] == 0xed {
				sequence[0] = 0xe1
			}
			for size < len(sequence) && !utf8.FullRune(sequence[:size]) && (!utf8.FullRune(sequence[:size+1]) || utf8.Valid(sequence[:size+1])) {
				size++
			}
		}
		out.WriteRune(r)
		b = b[size:]
	}
	return out.String()
}

// escape puts backslashes where Java does: before the characters that RFC 2253 names, before = and
// #, and before spaces and carriage returns at both ends.
func escape(s string) string {
	var out strings.Builder
	first := len(s) - len(strings.TrimLeft(s, " \r"))
	end := len(strings.TrimRight(s, " \r"))
	for i, r := range s {
		if r == 0 {
			out.WriteString(`\00`)
			continue
		}
		if strings.ContainsRune(`,=+<>#;"\`, r) || i < first || i >= end {
			out.WriteByte('\\')
		}
		out.WriteRune(r)
	}
	return out.String()
}
