package pasted

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"barnabas/config/textfile"
)

const maxNotes = 3

// Notes says where the arguments of a command that failed, and the config files that they or files
// name, have such characters. It has a line for each, after a line end, or is empty. It quotes no
// value, which may be a password.
func Notes(args []string, files ...string) string {
	var notes []string
	for i, arg := range args {
		option, value := "", arg
		if name, rest, joined := strings.Cut(arg, "="); joined {
			option, value = name, rest
		} else if i > 0 && isOption(args[i-1]) && !isOption(arg) {
			option = args[i-1]
		}
		if isConfigFile(option, value) {
			files = append(files, value)
		}
		if column, r, found := first(option); found && strings.HasPrefix(arg, option+"=") {
			notes = append(notes, note(fmt.Sprintf("the argument %.60q", option+"="), r, "character", column))
		} else if column, r, found := first(value); found && option != "" {
			notes = append(notes, note(fmt.Sprintf("the text after %.60s", option), r, "character", column))
		} else if found {
			notes = append(notes, note(fmt.Sprintf("the argument %.60q", value), r, "character", column))
		}
	}
	slices.Sort(files)
	for _, file := range slices.Compact(files) {
		notes = append(notes, fileNotes(file)...)
	}
	return strings.Join(notes[:min(len(notes), maxNotes)], "")
}

func isOption(word string) bool {
	return strings.HasPrefix(word, "-") && word != "--" && !strings.Contains(word, "=")
}

func isConfigFile(option, value string) bool {
	return strings.HasSuffix(option, "config") || strings.HasSuffix(option, "config-file") || filepath.Ext(value) == ".properties"
}

func fileNotes(path string) (notes []string) {
	// A pipe cannot be read again.
	if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() {
		return nil
	}
	text, err := textfile.Read(path)
	if err != nil {
		return nil
	}
	number := 0
	for line := range strings.Lines(string(text)) {
		number++
		entry := strings.TrimSpace(line)
		isComment := strings.HasPrefix(entry, "#") || strings.HasPrefix(entry, "!")
		if column, r, found := first(line); found && entry != "" && !isComment && len(notes) < maxNotes {
			notes = append(notes, note(fmt.Sprintf("line %d of %s", number, path), r, "column", column))
		}
	}
	return notes
}

func note(place string, r rune, unit string, at int) string {
	fix := "type " + kinds[kindOf(r)].ascii + " in its place"
	if IsBlank(r) {
		fix = "delete it, or type a space"
	}
	return fmt.Sprintf("\nNote: %s has %s at %s %d. If it was pasted, %s.", place, Describe(r), unit, at, fix)
}

// first returns the first such character of a line, and its place, counted in characters from 1.
func first(line string) (column int, r rune, found bool) {
	for _, r := range line {
		column++
		if isTypographic(r) {
			return column, r, true
		}
	}
	return 0, 0, false
}
