package records

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"slices"
	"strings"
	"unicode/utf8"

	"barnabas/internal/base/printable"
	"barnabas/tools/console/internal/core"
	"barnabas/tools/decode"
	"barnabas/tools/decode/schemas"
)

const (
	previewText = 300      // bytes on a record's line
	shownText   = 4 << 10  // bytes of a key, value or header in a list
	listedText  = 16 << 10 // the same after indenting
	shownHex    = 128
	copiedText  = 8 << 20 // what is larger can only be downloaded
)

// recordDecoder formats the keys and values of one request.
type recordDecoder struct{ decode.Decoder }

func newRecordDecoder(c *core.Console, req core.Request) (*recordDecoder, error) {
	d, err := decode.New(searchCacheOf(c).registry, req.Get("key_as"), req.Get("value_as"))
	if err != nil {
		return nil, core.BadRequest("%v", err)
	}
	return &recordDecoder{d}, nil
}

// Formats is for templates.
func (*recordDecoder) Formats() []string { return decode.Formats }

// shownBytes is a key or a value formatted for display.
type shownBytes struct {
	Null    bool
	Text    string
	Binary  bool // Text is hexadecimal
	Cut     bool
	Size    int    // bytes
	Format  string // "" for the bytes as they are
	Fault   string // why they could not be decoded
	Warning string // how Text may differ from what was written
	Syntax  string // of Text: "json", "dump" or ""
	Copy    string // the exact text for the clipboard; in base64, since pages replace hidden characters
}

// Size64 is for templates.
func (s shownBytes) Size64() int64 { return int64(s.Size) }

// shortForm is the decoded form of raw for a list.
func shortForm(v decode.Result, raw []byte) shownBytes {
	var s shownBytes
	if v.Format == "" {
		s = shown(raw)
	} else {
		s = shownAsText(v.Text)
		s.Size, s.Format, s.Warning = len(raw), v.Format, sanitize(v.Warning)
	}
	if v.Err != nil {
		s.Fault = sanitize(v.Err.Error())
	}
	return s
}

// fullForm is all of raw: JSON indented, and binary data as a hex dump.
func fullForm(v decode.Result, raw []byte) shownBytes {
	s := shortForm(v, raw)
	s.Cut = false
	text := textOf(v, raw)
	compact, isJSON := compactJSON(v, raw)
	switch {
	case s.Binary || v.Format == "hex":
		s.Text, s.Syntax = hex.Dump(raw), "dump"
		text = hex.AppendEncode(nil, raw)
	case isJSON:
		s.Text, s.Syntax = string(indentJSON(compact)), "json"
		s.Format = cmp.Or(s.Format, "JSON")
	default:
		s.Text = sanitize(string(text))
	}
	if len(text) <= copiedText {
		s.Copy = base64.StdEncoding.EncodeToString(text)
	}
	return s
}

// listedForm is the full form if that is small enough for a list, and else its start.
func listedForm(v decode.Result, raw []byte) shownBytes {
	short := shortForm(v, raw)
	if len(textOf(v, raw)) > shownText {
		return short
	}
	full := fullForm(v, raw)
	if len(full.Text) > listedText {
		short.Cut = true
		return short
	}
	return full
}

// previewForm is the start of raw on one line.
func previewForm(v decode.Result, raw []byte) shownBytes {
	s := shortForm(v, raw)
	text := s.Text
	if compact, isJSON := compactJSON(v, raw); isJSON {
		text, s.Syntax = string(compact), "json"
	}
	if len(text) > previewText {
		text = strings.ToValidUTF8(text[:previewText], "") + "…"
	}
	s.Text = printable.Line(text)
	return s
}

// textOf is what was decoded, or else the bytes as they are.
func textOf(v decode.Result, raw []byte) []byte {
	if v.Format != "" {
		return v.Text
	}
	return raw
}

// compactJSON returns an object or array without its white space. Nothing is parsed into values, so
// numbers, the order of keys and duplicate keys stay as written. Hidden characters can only be in
// strings, where an escape shows them and means the same.
func compactJSON(v decode.Result, raw []byte) (compact []byte, isJSON bool) {
	if v.Format != "" && v.Numeric == nil { // the user chose another format
		return nil, false
	}
	text := bytes.TrimLeft(textOf(v, raw), " \t\r\n")
	if len(text) == 0 || text[0] != '{' && text[0] != '[' || !utf8.Valid(text) {
		return nil, false
	}
	var out bytes.Buffer
	if err := json.Compact(&out, text); err != nil {
		return nil, false
	}
	return schemas.EscapeInvisible(out.Bytes()), true
}

// indentJSON indents valid JSON. Indentation grows with the square of the nesting depth, so
// deeply nested JSON stays as it is.
func indentJSON(text []byte) []byte {
	const maxDepth = 32
	depth, deepest, quoted := 0, 0, false
	for i := 0; i < len(text); i++ {
		switch c := text[i]; {
		case c == '\\':
			i++
		case c == '"':
			quoted = !quoted
		case quoted:
		case c == '{' || c == '[':
			depth++
			deepest = max(deepest, depth)
		case c == '}' || c == ']':
			depth--
		}
	}
	var out bytes.Buffer
	if deepest > maxDepth || json.Indent(&out, text, "", "  ") != nil {
		return text
	}
	return out.Bytes()
}

// shown truncates bytes and shows them as text, or in hexadecimal if they are not text.
func shown(b []byte) shownBytes {
	if utf8.Valid(b) && !bytes.HasPrefix(b, []byte{0}) {
		return shownAsText(b)
	}
	return shownBytes{Text: hexGroups(b[:min(len(b), shownHex)]), Binary: true, Cut: len(b) > shownHex, Size: len(b)}
}

func hexGroups(b []byte) string {
	var groups []string
	for pair := range slices.Chunk(b, 2) {
		groups = append(groups, hex.EncodeToString(pair))
	}
	return strings.Join(groups, " ")
}

// narrow replaces a hex dump of raw, which is wider than a header's column, with digits that can wrap.
func (s shownBytes) narrow(raw []byte) shownBytes {
	if s.Syntax == "dump" {
		s.Text = hexGroups(raw)
	}
	return s
}

func shownAsText(b []byte) shownBytes {
	text := strings.ToValidUTF8(string(b[:min(len(b), shownText)]), "")
	return shownBytes{Null: b == nil, Text: sanitize(text), Cut: len(b) > shownText, Size: len(b)}
}

// sanitize replaces control characters and bidirectional overrides with symbols.
func sanitize(text string) string { return printable.Except(text, "\t\n") }
