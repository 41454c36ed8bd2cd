// Package envfile reads the .env files of `berth init` and `berth secret set`, in the syntax of Docker Compose. Its
// errors never quote the file, because it has secrets.
package envfile

import (
	"fmt"
	"io"
	"os"
	"regexp"
	"strings"
	"sync"

	"github.com/compose-spec/compose-go/v2/dotenv"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/textfile"
)

const (
	maxSize       = 256 << 10
	mostVariables = 300
)

// IsName reports whether a text is the name of an environment variable.
func IsName(text string) bool { return validName().MatchString(text) }

var validName = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^[A-Za-z_]\w{0,99}$`)
})

// Read returns the variables of a file. A value can refer to those above it, but not to the environment.
func Read(path string) (map[string]string, error) {
	text, err := readText(path)
	if err != nil {
		return nil, &object.Error{Code: object.CodeInvalid, Message: fmt.Sprintf("cannot read the environment file %s: %v", path, err)}
	}
	values, size := map[string]string{}, 0
	for line := 1; text != ""; {
		statement := nextStatement.FindString(text)
		added, hint := parse(statement, values)
		for name, value := range added {
			values[name] = value
			size += len(value)
		}
		if len(values) > mostVariables || size > maxSize {
			hint = fmt.Sprintf("The limits are %d variables and %d KiB. Remove what the application does not need.", mostVariables, maxSize>>10)
		}
		if hint != "" {
			return nil, &object.Error{Code: object.CodeInvalid, Message: fmt.Sprintf("line %d of the environment file %s is invalid", line, path), Hint: hint}
		}
		line += strings.Count(statement, "\n")
		text = text[len(statement):]
	}
	return values, nil
}

// nextStatement matches one line, or the lines of one quoted value.
var nextStatement = regexp.MustCompile(`^(?:[^#=\n]+=[ \t]*(?:"(?s:\\.|[^"\\])*"|'[^']*'))?.*\n?`)

// parse returns the variable of a statement, or else how to correct it.
func parse(statement string, earlier map[string]string) (values map[string]string, hint string) {
	undefined, size := false, 0
	values, err := dotenv.UnmarshalWithLookup(statement+"\n", func(name string) (string, bool) {
		value, defined := earlier[name]
		hasDefault := strings.Contains(statement, "${"+name+":-") || strings.Contains(statement, "${"+name+"-")
		undefined = undefined || !defined && !hasDefault
		if size > maxSize { // the caller refuses the result
			return "", true
		}
		size += len(value)
		return value, defined
	})
	const syntax = "Write NAME=VALUE, with letters, digits and underscores in the name, and check the quotation marks."
	if err != nil || undefined && !strings.Contains(statement, "$") {
		return nil, syntax
	}
	for name, value := range values {
		if !IsName(name) || strings.ContainsRune(value, 0) {
			return nil, syntax
		}
		// Compose would shorten a key such as "a$b" or "a$$b", which other programs take literally.
		if undefined || strings.Contains(statement, "$$") && !strings.Contains(value, "$$") {
			return nil, "The value has a dollar sign that refers to no variable above it. To keep it as text, put the value in single quotation marks."
		}
	}
	return values, ""
}

func readText(path string) (string, error) {
	file, err := os.Open(path)
	if err != nil {
		return "", err
	}
	defer file.Close()
	data, err := io.ReadAll(io.LimitReader(file, maxSize+1))
	if err != nil {
		return "", err
	}
	if len(data) > maxSize {
		return "", fmt.Errorf("it is larger than %d KiB", maxSize>>10)
	}
	text, err := textfile.Plain(data)
	return strings.ReplaceAll(string(text), "\r", "\n"), err
}
