package wire

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"barnabas/internal/protocol/apis"
)

// A request is inspected before kmsg decodes it. kmsg trusts an array's count as long as the
// remaining bytes could hold that many minimal elements, and it stores tagged fields in maps. So
// for a hostile request it can allocate a hundred times the request's size, mostly before it
// detects the error. The inspection allocates nothing, finds every structural error, and adds up
// the memory that decoding would take. A request that would take more than maxAmplification times
// its own size is refused. Real requests stay below that, even with arrays of very short names.
const (
	maxAmplification    = 16
	baseAllocationLimit = 64 << 10

	maxUnknownTags = 16 // the limit for each section of tagged fields
	tagSectionCost = 400
	tagCost        = 100
)

// A handler needs up to a kilobyte for each entry of a request, however short the entry is. So the entries
// of a client's request are limited by their count too. The limits are far above the size of a cluster.
const (
	maxNamedEntries = 1_000_000 // such as topics, groups, configs and ACLs
	maxOtherEntries = 2_000_000 // such as partitions
)

type itemKind uint8

const (
	fixedItem itemKind = iota
	stringItem
	bytesItem
	arrayItem
	tagsItem
)

// layoutField is one field of a layout.
type layoutField struct {
	kind     itemKind
	size     int   // size in bytes, for a fixedItem
	from, to int16 // first and last version that have the field
	nullFrom int16 // first version in which it may be null
	inner    []layoutField
	known    map[uint64][]layoutField // layouts of the known tags, for a tagsItem
	cost     int                      // decoded size in memory; for an array, that of one element
	named    bool                     // an array's elements begin with a name or a topic id
	detail   bool                     // an array of plain numbers, such as replicas, in an element without a name
}

const noVersion = math.MaxInt16

var parsedLayouts = parseLayouts()

func parseLayouts() map[int16][]layoutField {
	parsed := make(map[int16][]layoutField, len(layouts))
	for key, text := range layouts {
		p := layoutParser{text: text}
		parsed[key] = p.items("")
	}
	return parsed
}

// layoutParser parses the notation that is described at the variable layouts. It runs at package
// initialization and panics on a syntax error, so any test finds one.
type layoutParser struct {
	text string
	pos  int
}

// items parses fields until it reaches one of the characters in end, or the end of the text.
func (p *layoutParser) items(end string) []layoutField {
	var items []layoutField
	for {
		p.skip(" ")
		if p.pos == len(p.text) || strings.IndexByte(end, p.text[p.pos]) >= 0 {
			return items
		}
		items = append(items, p.item())
	}
}

func (p *layoutParser) item() layoutField {
	it := layoutField{to: noVersion, nullFrom: noVersion}
	switch {
	case p.skip("s"):
		it.kind = stringItem
		p.nullable(&it)
	case p.skip("b"):
		it.kind = bytesItem
		p.nullable(&it)
	case p.skip("["):
		it.kind = arrayItem
		p.nullable(&it)
		it.inner = p.items("]")
		p.must("]")
		it.cost, it.named = elementCost(it.inner), beginsWithName(it.inner)
		for i := range it.inner {
			it.inner[i].detail = !it.named && isPlainNumber(it.inner[i].inner)
		}
	case p.skip("t"):
		it.kind = tagsItem
		if p.skip("{") {
			it.known = make(map[uint64][]layoutField)
			for !p.skip("}") {
				tag := p.number()
				p.must(":")
				it.known[uint64(tag)] = p.items("|}")
				p.skip("| ")
			}
		}
	default:
		it.size = p.number()
	}
	if p.skip("@") {
		it.from = int16(p.number())
		if !p.skip("+") {
			p.must("-")
			it.to = int16(p.number())
		}
	}
	return it
}

func (p *layoutParser) nullable(it *layoutField) {
	if !p.skip("?") {
		return
	}
	it.nullFrom = 0
	if p.pos < len(p.text) && p.text[p.pos] >= '0' && p.text[p.pos] <= '9' {
		it.nullFrom = int16(p.number())
		p.must("+")
	}
}

func (p *layoutParser) skip(text string) bool {
	if !strings.HasPrefix(p.text[p.pos:], text) {
		return false
	}
	p.pos += len(text)
	return true
}

func (p *layoutParser) must(text string) {
	if !p.skip(text) {
		panic(fmt.Sprintf("layout %q: no %q at %d", p.text, text, p.pos))
	}
}

func (p *layoutParser) number() int {
	end := p.pos
	for end < len(p.text) && p.text[end] >= '0' && p.text[end] <= '9' {
		end++
	}
	n, err := strconv.Atoi(p.text[p.pos:end])
	if err != nil {
		panic(fmt.Sprintf("layout %q: no number at %d", p.text, p.pos))
	}
	p.pos = end
	return n
}

// beginsWithName reports whether an element's first field, apart from a one-byte type, is a string or an id.
func beginsWithName(inner []layoutField) bool {
	first := slices.IndexFunc(inner, func(f layoutField) bool { return f.size != 1 })
	return first >= 0 && (inner[first].kind == stringItem || inner[first].size == 16)
}

func isPlainNumber(inner []layoutField) bool { return len(inner) == 1 && inner[0].kind == fixedItem }

// elementCost is an upper bound of what one element of an array takes in memory, not counting what
// it points to. An array of plain numbers is packed; in a struct every field is aligned.
func elementCost(inner []layoutField) int {
	if isPlainNumber(inner) {
		return inner[0].size
	}
	cost := 0
	for i := range inner {
		cost += fieldCost(&inner[i])
	}
	return cost
}

func fieldCost(it *layoutField) int {
	switch it.kind {
	case stringItem:
		return 16
	case bytesItem, arrayItem:
		return 24
	case tagsItem:
		cost := 8
		for _, known := range it.known {
			for i := range known {
				cost += fieldCost(&known[i])
			}
		}
		return cost
	default:
		return max(it.size, 8)
	}
}

// bodyInspector walks over a request body to check its structure and estimate its decoded size.
type bodyInspector struct {
	version  int16
	flexible bool
	src      []byte
	cost     int  // estimated bytes that decoding will allocate
	tagged   bool // there is a tagged field that kmsg does not know

	named, others int // counts of entries; see maxNamedEntries
}

// inspect checks that body begins with a request of this API, and that decoding it takes a
// bounded amount of memory. It returns the request without trailing bytes. That is a copy if it has
// unknown tagged fields, which would alias body and which any handler may read after body is reused.
func inspect(key, version int16, flexible bool, body []byte) (request []byte, err error) {
	in := bodyInspector{version: version, flexible: flexible, src: body}
	if err := in.checkItems(parsedLayouts[key]); err != nil {
		return nil, err
	}
	if request = body[:len(body)-len(in.src)]; in.tagged {
		in.cost += len(request)
	}
	if in.cost > maxAmplification*len(body)+baseAllocationLimit {
		return nil, fmt.Errorf("%d bytes would become %d", len(body), in.cost)
	}
	switch {
	case apis.CarriesClusterState(key):
	case in.named > maxNamedEntries:
		return nil, fmt.Errorf("it names %d topics, groups or other items, and the limit is %d", in.named, maxNamedEntries)
	case in.others > maxOtherEntries:
		return nil, fmt.Errorf("it has %d partitions or other entries, and the limit is %d", in.others, maxOtherEntries)
	}
	if in.tagged {
		return bytes.Clone(request), nil
	}
	return request, nil
}

func (in *bodyInspector) checkItems(items []layoutField) error {
	for i := range items {
		it := &items[i]
		if in.version < it.from || in.version > it.to {
			continue
		}
		if err := in.checkItem(it); err != nil {
			return err
		}
	}
	return nil
}

func (in *bodyInspector) checkItem(it *layoutField) error {
	switch it.kind {
	case fixedItem:
		return in.skip(it.size)
	case stringItem:
		return in.checkString(it)
	case bytesItem:
		n, err := in.length(it, false)
		if err != nil {
			return err
		}
		return in.skip(max(n, 0))
	case arrayItem:
		return in.checkArray(it)
	default:
		return in.checkTags(it)
	}
}

func (in *bodyInspector) skip(n int) error {
	if n > len(in.src) {
		return fmt.Errorf("%d bytes announced, %d are left", n, len(in.src))
	}
	in.src = in.src[n:]
	return nil
}

func (in *bodyInspector) checkString(it *layoutField) error {
	n, err := in.length(it, true)
	if err != nil || n < 0 {
		return err
	}
	// A compact string can be longer than 32,767 bytes, but the group and transaction coordinators
	// store strings with a 16-bit length.
	if n > math.MaxInt16 {
		return fmt.Errorf("a string of %d bytes", n)
	}
	in.cost += n + 8 // allocations are rounded up
	if it.nullFrom != noVersion {
		in.cost += 16
	}
	return in.skip(n)
}

func (in *bodyInspector) checkArray(it *layoutField) error {
	n, err := in.length(it, false)
	if err != nil || n < 0 {
		return err
	}
	if n > len(in.src) {
		return fmt.Errorf("%d elements announced, %d bytes are left", n, len(in.src))
	}
	in.cost += n * it.cost
	if it.named {
		in.named += n
	} else if !it.detail {
		in.others += n
	}
	if isPlainNumber(it.inner) {
		return in.skip(n * it.inner[0].size)
	}
	for range n {
		if err := in.checkItems(it.inner); err != nil {
			return err
		}
	}
	return nil
}

// length reads the length prefix of a string, bytes or an array; -1 is null.
func (in *bodyInspector) length(it *layoutField, short bool) (int, error) {
	n := 0
	switch {
	case in.flexible:
		value, rest, err := uvarint(in.src)
		if err != nil {
			return 0, err
		}
		n, in.src = int(value)-1, rest
	case short:
		if len(in.src) < 2 {
			return 0, fmt.Errorf("ends inside a length")
		}
		n = int(int16(binary.BigEndian.Uint16(in.src)))
		in.src = in.src[2:]
	default:
		if len(in.src) < 4 {
			return 0, fmt.Errorf("ends inside a length")
		}
		n = int(int32(binary.BigEndian.Uint32(in.src)))
		in.src = in.src[4:]
	}
	if n < -1 || n == -1 && in.version < it.nullFrom {
		return 0, fmt.Errorf("length %d where it cannot be", n)
	}
	return n, nil
}

// checkTags checks a section of tagged fields. A known field's content has to fill the size
// announced for it.
func (in *bodyInspector) checkTags(it *layoutField) error {
	if !in.flexible {
		return nil
	}
	count, rest, err := uvarint(in.src)
	if err != nil {
		return err
	}
	in.src = rest
	unknown := 0
	for ; count > 0; count-- {
		tag, rest, err := uvarint(in.src)
		if err != nil {
			return err
		}
		size, rest, err := uvarint(rest)
		if err != nil {
			return err
		}
		if size > uint64(len(rest)) {
			return fmt.Errorf("tagged field of %d bytes, %d are left", size, len(rest))
		}
		in.src = rest[size:]
		known, ok := it.known[tag]
		if !ok {
			unknown++
			if unknown > maxUnknownTags {
				return fmt.Errorf("more than %d unknown tagged fields", maxUnknownTags)
			}
			in.cost += tagCost
			continue
		}
		if err := in.checkKnownTag(known, rest[:size]); err != nil {
			return err
		}
	}
	if unknown > 0 {
		in.cost, in.tagged = in.cost+tagSectionCost, true
	}
	return nil
}

func (in *bodyInspector) checkKnownTag(items []layoutField, content []byte) error {
	inner := bodyInspector{version: in.version, flexible: true, src: content}
	if err := inner.checkItems(items); err != nil {
		return err
	}
	if len(inner.src) > 0 {
		return fmt.Errorf("%d bytes are left over in a tagged field", len(inner.src))
	}
	in.cost, in.tagged = in.cost+inner.cost, in.tagged || inner.tagged
	return nil
}
