package observe

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"lictor/catalog"
	"lictor/internal/foundation/shorten"
)

// maxValueBytes limits a value in an access log line, before escaping.
const maxValueBytes = 4096

// A format is the sequence of parts of an access log line.
type format []part

// A part is literal text, followed by a value unless value.text is nil.
type part struct {
	literal string
	value   value
	json    bool // the value is a whole JSON value, and not part of a text
}

func (f format) appendLine(line []byte, r *Request) []byte {
	for _, p := range f {
		line = append(line, p.literal...)
		if p.value.text == nil {
			continue
		}
		switch text := shorten.Text(p.value.text(r), cmp.Or(p.value.maxBytes, maxValueBytes)); {
		case text == "" && p.json:
			line = append(line, "null"...)
		case text == "":
			line = append(line, '-')
		case p.json && !p.value.number:
			line = append(appendEscaped(append(line, '"'), text), '"')
		default:
			line = appendEscaped(line, text)
		}
	}
	return append(line, '\n')
}

// appendEscaped appends text as the inside of a JSON string. Text formats use it too, so that a client cannot end a line or a
// quoted field, or send control sequences to a terminal.
func appendEscaped(line []byte, text string) []byte {
	for _, c := range text { // an invalid byte becomes U+FFFD
		switch {
		case c == '"' || c == '\\':
			line = append(line, '\\', byte(c))
		case c >= ' ' && c <= '~':
			line = append(line, byte(c))
		case unicode.IsControl(c) || c == '\u2028' || c == '\u2029':
			line = fmt.Appendf(line, `\u%04x`, c)
		default:
			line = append(line, string(c)...)
		}
	}
	return line
}

// A formatCompiler builds a format from Envoy's syntax.
type formatCompiler struct {
	// pattern matches %% and %NAME(ARGUMENT):LENGTH%, where the argument and the length are optional.
	pattern     *regexp.Regexp
	format      format
	unsupported []string
}

// compileFormat also returns the operators that it does not support. They have empty values.
func compileFormat(config catalog.AccessLogs) (_ format, unsupported []string, _ error) {
	c := formatCompiler{pattern: regexp.MustCompile(`%%|%([A-Z0-9_]+)(?:\(([^)]*)\))?(?::([0-9]+))?%`)}
	switch {
	case config.TextFormat != "":
		c.addTemplate(strings.TrimSuffix(config.TextFormat, "\n"), false)
	case config.JSONFormat != "":
		var fields map[string]any
		decoder := json.NewDecoder(strings.NewReader(config.JSONFormat))
		decoder.UseNumber()
		err := decoder.Decode(&fields)
		if err != nil || fields == nil {
			return nil, nil, errors.Join(errors.New("JSONFormat of AccessLogs is not a JSON object"), err)
		}
		c.addJSON(fields)
	default:
		return defaultFormat(), nil, nil
	}
	return c.format, c.unsupported, nil
}

func (c *formatCompiler) addLiteral(text string) { c.format = append(c.format, part{literal: text}) }

// addTemplate adds text with operators. With inJSON, it is the inside of a JSON string.
func (c *formatCompiler) addTemplate(template string, inJSON bool) {
	addText := func(text string) {
		if inJSON {
			text = string(appendEscaped(nil, text))
		}
		c.addLiteral(text)
	}
	end := 0
	for _, at := range c.pattern.FindAllStringIndex(template, -1) {
		addText(template[end:at[0]])
		end = at[1]
		if operator := template[at[0]:end]; operator == "%%" {
			c.addLiteral("%")
		} else {
			c.format = append(c.format, part{value: c.operator(operator)})
		}
	}
	addText(template[end:])
}

func (c *formatCompiler) addJSON(node any) {
	switch node := node.(type) {
	case map[string]any:
		c.addLiteral("{")
		for i, key := range slices.Sorted(maps.Keys(node)) {
			c.addLiteral(memberPrefix(i, key))
			c.addJSON(node[key])
		}
		c.addLiteral("}")
	case []any:
		c.addLiteral("[")
		for i, element := range node {
			if i > 0 {
				c.addLiteral(",")
			}
			c.addJSON(element)
		}
		c.addLiteral("]")
	case string:
		c.addJSONString(node)
	case nil:
		c.addLiteral("null")
	default: // a boolean or json.Number
		c.addLiteral(fmt.Sprint(node))
	}
}

// addJSONString gives a string that is a single operator the type of its value, as Envoy does.
func (c *formatCompiler) addJSONString(template string) {
	if template != "" && template != "%%" && c.pattern.FindString(template) == template {
		c.format = append(c.format, part{value: c.operator(template), json: true})
		return
	}
	c.addLiteral(`"`)
	c.addTemplate(template, true)
	c.addLiteral(`"`)
}

// memberPrefix returns the text before the value of a JSON object's member number i.
func memberPrefix(i int, key string) string {
	prefix := `"` + string(appendEscaped(nil, key)) + `":`
	if i > 0 {
		return "," + prefix
	}
	return prefix
}

func (c *formatCompiler) operator(text string) value {
	match := c.pattern.FindStringSubmatch(text)
	v := operatorValue(match[1], match[2])
	if v.text == nil {
		c.unsupported = append(c.unsupported, text)
		return value{text: func(*Request) string { return "" }}
	}
	length, err := strconv.Atoi(match[3])
	if err == nil && !v.number {
		v.maxBytes = min(length, maxValueBytes)
	}
	return v
}
