package jmx

import (
	"bufio"
	"encoding/binary"
	"fmt"
	"math"
	"strings"
	"unicode/utf16"
	"unicode/utf8"

	"barnabas/broker/metrics/mbean"
)

// encoder writes one result in Java's serialization format. Errors show when out is flushed.
type encoder struct {
	out     *bufio.Writer
	handles int32
	classes []writtenClass
}

type writtenClass struct {
	class  *class
	handle int32
}

func (e *encoder) begin() {
	e.handles, e.classes = 0, e.classes[:0]
	e.raw(streamHeader)
}

func (e *encoder) raw(s string)   { _, _ = e.out.WriteString(s) }
func (e *encoder) bytes(b []byte) { _, _ = e.out.Write(b) }
func (e *encoder) byte(b byte)    { _ = e.out.WriteByte(b) }
func (e *encoder) int16(n int) {
	e.bytes(binary.BigEndian.AppendUint16(e.out.AvailableBuffer(), uint16(n)))
}
func (e *encoder) int32(n int) {
	e.bytes(binary.BigEndian.AppendUint32(e.out.AvailableBuffer(), uint32(n)))
}
func (e *encoder) int64(n int64) {
	e.bytes(binary.BigEndian.AppendUint64(e.out.AvailableBuffer(), uint64(n)))
}

// block announces size bytes of primitives, at most 255.
func (e *encoder) block(size int) {
	e.byte(tagBlock)
	e.byte(byte(size))
}

// name writes an ASCII string that is no object.
func (e *encoder) name(s string) {
	e.int16(len(s))
	e.raw(s)
}

func (e *encoder) string(s string) {
	e.handles++
	if s = modifiedUTF8(s); len(s) > math.MaxUint16 {
		e.byte(tagLongText)
		e.int64(int64(len(s)))
		e.raw(s)
		return
	}
	e.byte(tagString)
	e.name(s)
}

func modifiedUTF8(s string) string {
	if !strings.ContainsFunc(s, func(r rune) bool { return r == 0 || r >= utf8.RuneError }) {
		return s
	}
	var b []byte
	for _, unit := range utf16.Encode([]rune(s)) {
		switch {
		case unit > 0 && unit < 0x80:
			b = append(b, byte(unit))
		case unit < 0x800:
			b = append(b, 0xc0|byte(unit>>6), 0x80|byte(unit)&0x3f)
		default:
			b = append(b, 0xe0|byte(unit>>12), 0x80|byte(unit>>6)&0x3f, 0x80|byte(unit)&0x3f)
		}
	}
	return string(b)
}

func (e *encoder) class(c *class) {
	if c == nil {
		e.byte(tagNull)
		return
	}
	for _, w := range e.classes {
		if w.class == c {
			e.byte(tagReference)
			e.int32(firstHandle + int(w.handle))
			return
		}
	}
	e.classes = append(e.classes, writtenClass{c, e.handles})
	e.handles++
	e.byte(tagClass)
	e.name(c.name)
	e.int64(c.uid)
	e.byte(c.flags)
	e.int16(len(c.fields))
	for _, f := range c.fields {
		e.byte(f.signature[0])
		e.name(f.name)
		if len(f.signature) > 1 {
			e.string(f.signature)
		}
	}
	e.byte(tagNull) // no codebase
	e.byte(tagEndBlock)
	e.class(c.super)
}

// instance begins an object, array or enum constant. The caller writes its fields, those of the
// superclass first.
func (e *encoder) instance(tag byte, c *class) {
	e.byte(tag)
	e.class(c)
	e.handles++
}

func (e *encoder) object(c *class) { e.instance(tagObject, c) }

func (e *encoder) array(c *class, length int) {
	e.instance(tagArray, c)
	e.int32(length)
}

func (e *encoder) strings(all []string) {
	e.array(stringArrayClass, len(all))
	for _, s := range all {
		e.string(s)
	}
}

func (e *encoder) boolean(is bool) {
	e.block(1)
	if is {
		e.byte(1)
	} else {
		e.byte(0)
	}
}

// value writes the value of an attribute.
func (e *encoder) value(v any) {
	switch v := v.(type) {
	case int8:
		e.object(byteClass)
		e.byte(byte(v))
	case int32:
		e.object(integerClass)
		e.int32(int(v))
	case int64:
		e.object(longClass)
		e.int64(v)
	case float64:
		e.object(doubleClass)
		e.int64(int64(math.Float64bits(v)))
	case string:
		e.string(v)
	case mbean.TimeUnit:
		e.instance(tagEnum, timeUnitClass)
		e.string(string(v))
	case mbean.MemoryUsage:
		e.memoryUsage(v)
	default:
		panic(fmt.Sprintf("an MBean attribute has the type %T", v))
	}
}

// memoryUsage writes a CompositeData of four longs.
func (e *encoder) memoryUsage(m mbean.MemoryUsage) {
	openType := func(c *class, className, name string) {
		e.object(c)
		e.string(className)
		e.string(name) // the description
		e.string(name)
	}
	treeMap := func(write func(item string, value any)) {
		e.object(treeMapClass)
		e.block(4)
		e.int32(4)
		for item, value := range m.Items() {
			e.string(item)
			write(item, value)
		}
		e.byte(tagEndBlock)
	}
	e.object(compositeDataClass)
	openType(compositeTypeClass, "javax.management.openmbean.CompositeData", "java.lang.management.MemoryUsage")
	treeMap(func(item string, _ any) { e.string(item) })
	treeMap(func(string, any) { openType(simpleTypeClass, longClass.name, longClass.name) })
	treeMap(func(_ string, value any) { e.value(value) })
}

func (e *encoder) objectName(b *mbean.Bean) {
	e.object(objectNameClass)
	e.string(b.Name)
	e.byte(tagEndBlock)
}

func (e *encoder) objectInstance(b *mbean.Bean) {
	e.object(objectInstanceClass)
	e.string(b.Class)
	e.objectName(b)
}

func (e *encoder) set(beans []*mbean.Bean, element func(*encoder, *mbean.Bean)) {
	e.object(hashSetClass)
	e.block(12)
	e.int32(2 * len(beans))                 // capacity
	e.int32(int(math.Float32bits(3.0 / 4))) // load factor
	e.int32(len(beans))
	for _, b := range beans {
		element(e, b)
	}
	e.byte(tagEndBlock)
}

func (e *encoder) attributeList(attributes []mbean.Attribute) {
	e.object(attributeListClass)
	e.int32(len(attributes))
	e.block(4)
	e.int32(len(attributes)) // capacity
	for _, a := range attributes {
		e.object(attributeClass)
		e.string(a.Name)
		e.value(a.Value)
	}
	e.byte(tagEndBlock)
}

func (e *encoder) beanInfo(b *mbean.Bean) {
	e.object(beanInfoClass)
	e.array(attributeInfoArrayClass, len(b.Attributes))
	for _, a := range b.Attributes {
		e.object(attributeInfoClass)
		e.string(a.Name) // the description
		e.string(a.Name)
		e.byte(1) // readable
		e.string(a.Type)
	}
	e.string(b.Class)
	e.string(b.Description)
}

// stub writes a reference to a remote object at an endpoint.
func (e *encoder) stub(c *class, id objectID, host string, port int, useTLS bool) {
	kind := "UnicastRef"
	if useTLS {
		kind = "UnicastRef2"
	}
	e.object(c)
	e.block(2 + len(kind))
	e.name(kind)
	if useTLS {
		e.boolean(true) // a socket factory follows the port
	}
	e.byte(tagLongBlock)
	e.int32(2 + len(host) + 4)
	e.name(host)
	e.int32(port)
	if useTLS {
		e.object(tlsSocketFactoryClass)
	}
	e.block(len(id))
	e.bytes(id[:])
	e.boolean(false) // the client need not acknowledge the reference
	e.byte(tagEndBlock)
}
