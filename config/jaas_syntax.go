package config

// JAAS files follow the JDK's syntax, and sasl.jaas.config follows Kafka's. Both Java parsers are
// built on java.io.StreamTokenizer. This file copies that tokenizer's details, because they decide
// how a password is read. Errors give a line number and never quote a value.

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"
)

// ParseJAASFile reads sections of the form NAME { CLASS FLAG option=value ... ; ... };
// A ${property} that only a -D option could define is an error; see [Java.Logins].
func ParseJAASFile(text string) (JAASFile, error) { return Java{}.parseJAASFile(text) }

func (j Java) parseJAASFile(text string) (JAASFile, error) {
	s := newJAASScanner(text, true)
	f := JAASFile{}
	for s.kind != jaasEnd {
		name := s.text
		if _, twice := f[name]; twice {
			return nil, s.errorf("section %.100q is defined twice; merge the two", name)
		}
		s.next()
		if !s.skip('{') {
			return nil, s.errorf("expected { after the name of a section")
		}
		f[name] = nil
		for !s.skip('}') {
			m, err := s.parseLoginModule(j.optionValue)
			if err != nil {
				return nil, err
			}
			f[name] = append(f[name], m)
		}
		if !s.skip(';') {
			return nil, s.errorf("expected ; after the } of a section")
		}
	}
	return f, nil
}

// optionValue is the value of an option in a JAAS file, with its system properties expanded.
func (j Java) optionValue(text string) (string, error) {
	if text == "" || j.Security["policy.expandProperties"] == "false" {
		return text, nil
	}
	value, err := j.expand(text)
	if err == nil && value == "" {
		err = errors.New("its system property is empty")
	}
	return value, err
}

// ParseJAASConfig reads the value of sasl.jaas.config: one entry. As in Kafka, system properties
// are not expanded there.
func ParseJAASConfig(text string) (LoginModule, error) {
	s := newJAASScanner(text, false)
	m, err := s.parseLoginModule(func(value string) (string, error) { return value, nil })
	if err == nil && s.kind != jaasEnd {
		err = s.errorf("expected one login module, but text follows its ;")
	}
	return m, err
}

// parseLoginModule parses one login module entry, which has the form "CLASS FLAG option=value ...
// ;".
func (s *jaasScanner) parseLoginModule(valueOf func(string) (string, error)) (LoginModule, error) {
	class, ok := s.word()
	if !ok || class == "" {
		return LoginModule{}, s.errorf("expected the class of a login module")
	}
	if flag, _ := s.word(); !slices.Contains([]string{"REQUIRED", "REQUISITE", "SUFFICIENT", "OPTIONAL"}, strings.ToUpper(flag)) {
		return LoginModule{}, s.errorf("expected required, requisite, sufficient or optional after the class")
	}
	m := LoginModule{Class: class, Options: map[string]string{}}
	for !s.skip(';') {
		name, named := s.word()
		if !named && (s.inFile || s.kind == jaasEnd) {
			return LoginModule{}, s.optionError("expected an option or the ; that ends the entry")
		}
		if !named {
			// Kafka accepts any token in place of the option's name, and the option then has no
			// name.
			s.next()
		}
		if !s.skip('=') {
			return LoginModule{}, s.optionError("expected = after the name of an option")
		}
		line := s.line
		text, ok := s.word()
		if !ok {
			return LoginModule{}, s.optionError("expected a value after =")
		}
		value, err := valueOf(text)
		if err != nil {
			return LoginModule{}, fmt.Errorf("JAAS: line %d: option %.100s: %w", line, name, err)
		}
		if named {
			m.Options[name] = value
		}
	}
	return m, nil
}

// These are the kinds of tokens that are not identified by a character. The kind of quoted text is
// its quote character, and the kind of a single character is that character.
const (
	jaasEnd rune = -1 - iota
	jaasWord
	jaasNumber
)

// jaasScanner is a tokenizer; kind and text describe the current token.
type jaasScanner struct {
	rest   string
	inFile bool
	line   int

	kind rune
	text string // the content of the token, if it is a word or quoted text
}

func newJAASScanner(text string, inFile bool) *jaasScanner {
	s := &jaasScanner{rest: text, inFile: inFile, line: 1}
	s.next()
	return s
}

func (s *jaasScanner) errorf(format string, args ...any) error {
	return fmt.Errorf("JAAS: line %d: %s%s", s.line, fmt.Sprintf(format, args...), s.lineBreakHint())
}

// optionError is errorf for the options of a login module.
func (s *jaasScanner) optionError(expected string) error {
	if s.lineBreakHint() != "" {
		return s.errorf("%s", expected)
	}
	return s.errorf("%s; put double quotes around a name or value that does not begin with a letter or contains punctuation", expected)
}

// lineBreakHint explains an unexpected token that comes from an entry of several lines, or returns "".
func (s *jaasScanner) lineBreakHint() string {
	switch {
	case s.kind == '\\':
		return "; remove the backslash, which continues a line only in a .properties file"
	case s.kind == jaasEnd && !s.inFile:
		return "; if the entry continues on the next line, end this line with a backslash, and remove any blank after that backslash"
	}
	return ""
}

// skip consumes the current token if it has the given kind, and reports whether it did.
func (s *jaasScanner) skip(kind rune) bool {
	if s.kind != kind {
		return false
	}
	s.next()
	return true
}

// word consumes a word or quoted text. The JDK refuses single quotes in files; they are
// unambiguous, and are accepted here.
func (s *jaasScanner) word() (string, bool) {
	text := s.text
	if s.skip(jaasWord) || s.skip('"') || s.skip('\'') {
		return text, true
	}
	return "", false
}

func (s *jaasScanner) consume(n int) string {
	text := s.rest[:n]
	s.rest, s.line = s.rest[n:], s.line+strings.Count(text, "\n")
	return text
}

// consumeWhile consumes and returns the leading characters for which fits returns true.
func (s *jaasScanner) consumeWhile(fits func(rune) bool) string {
	if end := strings.IndexFunc(s.rest, func(r rune) bool { return !fits(r) }); end >= 0 {
		return s.consume(end)
	}
	return s.consume(len(s.rest))
}

func (s *jaasScanner) skipBlanks() {
	for {
		s.consumeWhile(func(r rune) bool { return r <= ' ' })
		switch {
		case strings.HasPrefix(s.rest, "/*"):
			_, after, _ := strings.Cut(s.rest[2:], "*/")
			s.consume(len(s.rest) - len(after))
		case strings.HasPrefix(s.rest, "/"): // one slash is enough for a comment
			// The character after the slash is skipped too, even if it is a line break.
			s.consume(min(2, len(s.rest)))
			s.consumeWhile(func(r rune) bool { return r != '\n' && r != '\r' })
		default:
			return
		}
	}
}

func isDigit(r rune) bool   { return '0' <= r && r <= '9' }
func isNumeric(r rune) bool { return isDigit(r) || r == '.' || r == '-' }

func (s *jaasScanner) isLetter(r rune) bool {
	return 'a' <= r && r <= 'z' || 'A' <= r && r <= 'Z' || r >= 160 || r == '_' || r == '$' || r == '*' && s.inFile
}

func (s *jaasScanner) next() {
	s.skipBlanks()
	s.kind, s.text = jaasEnd, ""
	first, size := utf8.DecodeRuneInString(s.rest)
	switch {
	case size == 0:
	case isNumeric(first):
		s.kind = jaasNumber
		s.rest = strings.TrimPrefix(s.rest, "-")
		s.consumeWhile(isDigit)
		if strings.HasPrefix(s.rest, ".") {
			s.consume(1)
			s.consumeWhile(isDigit)
		}
	case s.isLetter(first):
		s.kind, s.text = jaasWord, s.consumeWhile(func(r rune) bool { return s.isLetter(r) || isNumeric(r) })
	default:
		s.kind = first
		s.consume(size)
		if first == '"' || first == '\'' {
			s.text = s.quoted(first)
		}
	}
	s.text = strings.ToValidUTF8(s.text, "\ufffd")
}

// quoted reads up to the closing quote or the end of the line.
func (s *jaasScanner) quoted(quote rune) string {
	var out strings.Builder
	for {
		out.WriteString(s.consumeWhile(func(r rune) bool { return r != quote && r != '\\' && r != '\n' && r != '\r' }))
		if !strings.HasPrefix(s.rest, `\`) {
			s.rest = strings.TrimPrefix(s.rest, string(quote))
			return out.String()
		}
		s.consume(1)
		out.WriteRune(s.escaped())
	}
}

// escaped reads what follows a backslash: an octal number up to 377, a letter that names a control
// character, or a character that stands for itself.
func (s *jaasScanner) escaped() rune {
	var r rune
	digits := 0
	for ; digits < 3 && r < 0o40 && s.rest != "" && '0' <= s.rest[0] && s.rest[0] <= '7'; digits++ {
		r = r<<3 | rune(s.consume(1)[0]-'0')
	}
	if digits > 0 {
		return r
	}
	r, size := utf8.DecodeRuneInString(s.rest)
	s.consume(size)
	if i := strings.IndexRune("abfnrtv", r); i >= 0 {
		return rune("\a\b\f\n\r\t\v"[i])
	}
	return r
}
