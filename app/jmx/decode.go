package jmx

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"
	"unicode/utf16"
	"unicode/utf8"
)

// The tags and flags of Java's Object Serialization Stream Protocol.
const (
	tagNull      = 0x70
	tagReference = 0x71
	tagClass     = 0x72
	tagObject    = 0x73
	tagString    = 0x74
	tagArray     = 0x75
	tagBlock     = 0x77
	tagEndBlock  = 0x78
	tagLongBlock = 0x7a
	tagLongText  = 0x7c
	tagEnum      = 0x7e

	flagWriteMethod  = 0x01
	flagSerializable = 0x02
	flagEnum         = 0x10

	firstHandle  = 0x7e0000
	streamHeader = "\xac\xed\x00\x05"
)

// The limits of one call. The largest of a real client names some hundred attributes of one bean.
const (
	maxCallBytes = 128 << 10
	maxDepth     = 16
	maxValues    = 4096 // objects, fields and array elements
)

var (
	errTooLarge = fmt.Errorf("a call may have %d bytes and %d values", maxCallBytes, maxValues)
	errTooDeep  = fmt.Errorf("a call may be nested %d levels deep", maxDepth)
)

var primitiveSizes = [256]int{'B': 1, 'Z': 1, 'C': 2, 'S': 2, 'I': 4, 'F': 4, 'J': 8, 'D': 8}

// class describes a serialized class.
type class struct {
	name   string
	uid    int64
	flags  byte
	fields []field // primitives first, each kind sorted by name
	super  *class
}

type field struct {
	name      string
	signature string // such as J or Ljava/lang/String;
}

// object is a decoded object. Primitive fields are dropped: no call needs one.
type object struct {
	class   string
	fields  map[string]any // those that are not null
	written []any          // the objects that its writeObject method added
}

// opaque stands for an array of primitives, and for an array that refers to itself.
type opaque struct{}

// decoder reads the arguments of one call as nil, string, []any, *object or opaque. After the first
// error it returns zero values.
type decoder struct {
	in      *bufio.Reader
	err     error
	bytes   int // that may still be read
	values  int // that may still be decoded
	block   int // unread bytes of the current block of primitives
	handles []any
	scratch []byte
}

// begin reads the header of a call's stream.
func (d *decoder) begin() {
	clear(d.handles)
	d.bytes, d.values, d.block, d.handles = maxCallBytes, maxValues, 0, d.handles[:0]
	if string(d.read(len(streamHeader))) != streamHeader {
		d.fail(errors.New("not a Java serialization stream"))
	}
}

func (d *decoder) fail(err error) {
	if d.err == nil {
		d.err = err
	}
}

// spend takes n from one of the two budgets.
func (d *decoder) spend(budget *int, n int) bool {
	if n < 0 || n > *budget {
		d.fail(errTooLarge)
	}
	if d.err == nil {
		*budget -= n
	}
	return d.err == nil
}

// read returns n bytes, which are valid until the next read, or nil.
func (d *decoder) read(n int) []byte {
	if !d.spend(&d.bytes, n) {
		return nil
	}
	d.scratch = slices.Grow(d.scratch[:0], n)[:n]
	if _, d.err = io.ReadFull(d.in, d.scratch); d.err != nil {
		return nil
	}
	return d.scratch
}

// number reads an unsigned big-endian number of up to four bytes.
func (d *decoder) number(size int) (n int) {
	for _, b := range d.read(size) {
		n = n<<8 | int(b)
	}
	return n
}

// text reads a string in Java's modified UTF-8, which encodes UTF-16 code units.
func (d *decoder) text() string {
	b := d.read(d.number(2))
	if utf8.Valid(b) {
		return string(b)
	}
	var units []uint16
	for len(b) > 0 {
		switch c := uint16(b[0]); {
		case c < 0x80:
			units, b = append(units, c), b[1:]
		case c>>5 == 0b110 && len(b) >= 2:
			units, b = append(units, c&0x1f<<6|uint16(b[1])&0x3f), b[2:]
		case c>>4 == 0b1110 && len(b) >= 3:
			units, b = append(units, c<<12|uint16(b[1])&0x3f<<6|uint16(b[2])&0x3f), b[3:]
		default:
			d.fail(errors.New("a string is not in modified UTF-8"))
			return ""
		}
	}
	return string(utf16.Decode(units))
}

// primitives fills p from the blocks in which primitive arguments are written.
func (d *decoder) primitives(p []byte) {
	for len(p) > 0 && d.err == nil {
		if d.block == 0 {
			if tag := d.number(1); !d.beginBlock(tag) {
				d.fail(fmt.Errorf("tag %#x where primitives are expected", tag))
			}
		}
		n := copy(p, d.read(min(len(p), d.block)))
		p, d.block = p[n:], d.block-n
	}
}

func (d *decoder) beginBlock(tag int) bool {
	switch tag {
	case tagBlock:
		d.block = d.number(1)
	case tagLongBlock:
		d.block = d.number(4)
	default:
		return false
	}
	return true
}

// argument reads an argument that is an object.
func (d *decoder) argument() any {
	if d.block != 0 {
		d.fail(errors.New("primitives where an object is expected"))
	}
	return d.value(d.number(1), 0)
}

func (d *decoder) value(tag, depth int) any {
	if depth > maxDepth {
		d.fail(errTooDeep)
	}
	if !d.spend(&d.values, 1) {
		return nil
	}
	switch tag {
	case tagNull:
	case tagReference:
		if i := d.number(4) - firstHandle; i >= 0 && i < len(d.handles) {
			return d.handles[i]
		}
		d.fail(errors.New("a reference to an unknown object"))
	case tagString:
		d.handles = append(d.handles, d.text())
		return d.handles[len(d.handles)-1]
	case tagClass:
		return d.newClass(depth)
	case tagObject:
		return d.object(depth)
	case tagArray:
		return d.array(depth)
	default:
		d.fail(fmt.Errorf("the serialization tag %#x is not supported", tag))
	}
	return nil
}

// reserve assigns the next handle. The value is stored when it is complete, so that a class cannot
// be its own superclass.
func (d *decoder) reserve() int {
	d.handles = append(d.handles, opaque{})
	return len(d.handles) - 1
}

// class reads a class description, or null.
func (d *decoder) class(depth int) *class {
	v := d.value(d.number(1), depth+1)
	c, isClass := v.(*class)
	if v != nil && !isClass {
		d.fail(errors.New("a class description is expected"))
	}
	return c
}

func (d *decoder) newClass(depth int) *class {
	c := &class{name: d.text()}
	d.read(8) // serialVersionUID
	handle := d.reserve()
	if c.flags = byte(d.number(1)); c.flags&^flagWriteMethod != flagSerializable {
		d.fail(fmt.Errorf("%.100q is not a plain serializable class", c.name))
	}
	for n := d.number(2); n > 0 && d.spend(&d.values, 1); n-- {
		f := field{signature: string([]byte{byte(d.number(1))}), name: d.text()}
		if primitiveSizes[f.signature[0]] == 0 {
			d.value(d.number(1), depth+1) // the field's class name
		}
		c.fields = append(c.fields, f)
	}
	d.annotations(depth) // a codebase to load the class from, which is ignored
	c.super = d.class(depth)
	d.handles[handle] = c
	return c
}

// annotations reads up to the end mark, and returns the objects.
func (d *decoder) annotations(depth int) (objects []any) {
	for d.err == nil {
		switch tag := d.number(1); {
		case tag == tagEndBlock:
			return objects
		case d.beginBlock(tag):
			d.read(d.block)
			d.block = 0
		default:
			objects = append(objects, d.value(tag, depth+1))
		}
	}
	return nil
}

func (d *decoder) object(depth int) any {
	c := d.class(depth)
	if c == nil {
		d.fail(errors.New("an object has no class"))
		return nil
	}
	o := &object{class: c.name}
	d.handles = append(d.handles, o)
	d.classData(o, c, depth+1)
	return o
}

// classData reads the part of an object that belongs to a class, after those of its superclasses.
func (d *decoder) classData(o *object, c *class, depth int) {
	if depth > maxDepth {
		d.fail(errTooDeep)
	}
	if !d.spend(&d.values, 1+len(c.fields)) {
		return
	}
	if c.super != nil {
		d.classData(o, c.super, depth+1)
	}
	for _, f := range c.fields {
		if size := primitiveSizes[f.signature[0]]; size > 0 {
			d.read(size)
		} else if v := d.value(d.number(1), depth); v != nil {
			if o.fields == nil {
				o.fields = map[string]any{}
			}
			o.fields[f.name] = v
		}
	}
	if c.flags&flagWriteMethod != 0 {
		o.written = append(o.written, d.annotations(depth)...)
	}
}

func (d *decoder) array(depth int) any {
	c := d.class(depth)
	if c == nil || len(c.name) < 2 || c.name[0] != '[' {
		d.fail(errors.New("an array has no array class"))
		return nil
	}
	handle, n := d.reserve(), d.number(4)
	if n < 0 || n > maxCallBytes {
		d.fail(errTooLarge)
	}
	if size := primitiveSizes[c.name[1]]; size > 0 {
		d.read(n * size)
		return opaque{}
	}
	if n > d.values {
		d.fail(errTooLarge)
	}
	elements := []any{}
	for ; n > 0 && d.err == nil; n-- {
		elements = append(elements, d.value(d.number(1), depth+1))
	}
	d.handles[handle] = elements
	return elements
}

// callHeader is the start of a call.
type callHeader struct {
	target objectID
	number int32 // of the method in the registry or the garbage collector; otherwise -1
	hash   int64 // of the method's signature, if number is -1
}

func (d *decoder) header() (h callHeader) {
	var b [len(h.target) + 12]byte
	d.primitives(b[:])
	rest := b[copy(h.target[:], b[:]):]
	h.number, h.hash = int32(binary.BigEndian.Uint32(rest)), int64(binary.BigEndian.Uint64(rest[4:]))
	return h
}
