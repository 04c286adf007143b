package pasted

import (
	"slices"
	"strings"
)

// Option repairs args[at] if it is a known option that has a long dash, or blanks around it. A shell
// does not split at a no-break space, so the word may become several. The caller must not pass the
// place of an option's value. args is not changed.
func Option(args []string, at int, known func(name string) bool) []string {
	word := strings.TrimLeftFunc(args[at], IsBlank)
	undashed := strings.TrimLeftFunc(word, func(r rune) bool { return r == '-' || kindOf(r) == dash })
	name, rest := undashed, ""
	if end := strings.IndexFunc(undashed, func(r rune) bool { return r == '=' || IsBlank(r) }); end >= 0 {
		name, rest = undashed[:end], undashed[end:]
	}
	isPlain := strings.TrimLeft(args[at], "-") == undashed && (rest == "" || rest[0] == '=')
	if undashed == word || isPlain || !known(name) {
		return args
	}
	option := "--" + name
	if len(name) == 1 {
		option = "-" + name
	}
	if strings.HasPrefix(rest, "=") {
		return slices.Concat(args[:at], []string{option + rest}, args[at+1:])
	}
	return slices.Concat(args[:at], []string{option}, fields(rest), args[at+1:])
}

// Command is like Option, for the name of a command.
func Command(args []string, at int, known func(name string) bool) []string {
	words := fields(args[at])
	if len(words) == 0 || !known(words[0]) {
		return args
	}
	return slices.Concat(args[:at], words, args[at+1:])
}

// fields splits text at spaces outside ASCII. An invisible character separates nothing.
func fields(text string) (words []string) {
	for word := range strings.FieldsFuncSeq(text, func(r rune) bool { return kindOf(r) == space }) {
		if word = strings.TrimFunc(word, IsBlank); word != "" {
			words = append(words, word)
		}
	}
	return words
}
