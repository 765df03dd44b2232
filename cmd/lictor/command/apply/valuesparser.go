package apply

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"path"
	"regexp"
	"slices"
	"sort"
	"strings"

	"go.yaml.in/yaml/v3"

	"lictor/internal/foundation/textfile"
)

const (
	// maxSeparators limits the time and memory of the YAML parser, which builds all nodes before they can be counted.
	maxSeparators = 5 * maxExpansion
	// maxSearchSize is the size of the largest file that is parsed repeatedly to find the line of a syntax error.
	maxSearchSize = 256 << 10
)

// yamlErrorPrefix matches what the YAML library puts before the cause of an error.
var yamlErrorPrefix = regexp.MustCompile(`^yaml: (line \d+: )?`)

// parseValues returns the root of a values file, or nil if it has no content.
func parseValues(file string, content []byte) (*yaml.Node, error) {
	text, err := textfile.Decode(content)
	if err != nil {
		return nil, err
	}
	number := 0
	for line := range bytes.Lines(text) {
		number++
		if err := textfile.CheckUTF8(line); err != nil {
			return nil, faultAt(number, "%w", err)
		}
	}
	if path.Ext(file) == ".json" {
		return parseJSON(text)
	}
	return parseYAML(text)
}

// faultAt returns an error about a line. It must not quote a value, which may be secret.
func faultAt(line int, format string, args ...any) error {
	return fmt.Errorf("line %d: %w", line, fmt.Errorf(format, args...))
}

// lineOf returns the number of the line that has the last byte of text.
func lineOf(text []byte) int {
	return 1 + bytes.Count(bytes.TrimSuffix(text, []byte("\n")), []byte("\n"))
}

func isNull(n *yaml.Node) bool { return n.Kind == yaml.ScalarNode && n.ShortTag() == "!!null" }

// parseYAML returns the only document that has content, or nil.
func parseYAML(text []byte) (*yaml.Node, error) {
	if err := checkSeparators(text); err != nil {
		return nil, err
	}
	if lineEnd(text) == "" { // a final block scalar must not depend on the editor
		text = slices.Concat(text, []byte("\n"))
	}
	unread := bytes.NewReader(text)
	documents, err := decodeDocuments(unread)
	switch {
	case err != nil:
		return nil, locateSyntaxError(text[:len(text)-unread.Len()], err)
	case len(documents) > 1:
		return nil, faultAt(documents[1].Line, "a second document: give each one, such as a Spring profile, its own file")
	case len(documents) == 0:
		return nil, nil
	}
	return documents[0].Content[0], nil
}

// checkSeparators refuses a text that could have far too many nodes. Each separator starts at most three.
func checkSeparators(text []byte) error {
	count := 0
	for i, b := range text {
		endsWord := i+1 == len(text) || text[i+1] <= ' '
		if b == ',' || b == '[' || b == '{' || (endsWord && (b == ':' || b == '-' || b == '?')) {
			count++
		}
		if count > maxSeparators {
			return faultAt(lineOf(text[:i+1]), "the file has more than %d commas, colons, dashes and brackets: split it", maxSeparators)
		}
	}
	return nil
}

// decodeDocuments returns the documents that have content.
func decodeDocuments(r io.Reader) ([]*yaml.Node, error) {
	var documents []*yaml.Node
	decoder := yaml.NewDecoder(r)
	for {
		document := new(yaml.Node)
		err := decoder.Decode(document)
		switch {
		case errors.Is(err, io.EOF):
			return documents, nil
		case err != nil:
			return nil, err
		case !isNull(document.Content[0]):
			documents = append(documents, document)
		}
	}
}

// locateSyntaxError gives an error of the YAML library the right line. The library names none for some errors, and for others
// one before the enclosing block. read is the text that it had read.
func locateSyntaxError(read []byte, err error) error {
	cause := yamlErrorPrefix.ReplaceAllString(err.Error(), "")
	if strings.HasPrefix(cause, "unknown anchor") { // it has no code, and quotes what may be a password
		cause = "an alias has no anchor: quote a value that starts with *"
	}
	if at := bytes.Index(read, []byte(":\u00a0")); at >= 0 { // as in text that was copied from a web page
		cause += fmt.Sprintf(", and line %d has a no-break space after a colon", lineOf(read[:at+1]))
	}
	if len(read) > maxSearchSize {
		return fmt.Errorf("near line %d: invalid YAML: %s", lineOf(read), cause)
	}
	lines := slices.Collect(bytes.Lines(read))
	errorOf := func(count int) string {
		// After an empty first line, every error names the start of its construct, and not the end of the text.
		_, err := decodeDocuments(bytes.NewReader(append([]byte("\n"), slices.Concat(lines[:count]...)...)))
		return fmt.Sprint(err)
	}
	whole := errorOf(len(lines))
	return faultAt(sort.Search(len(lines), func(count int) bool { return errorOf(count) == whole }), "invalid YAML: %s", cause)
}

// parseJSON returns the same nodes as parseYAML. That would refuse an escaped emoji, and take a comment for part of a name.
func parseJSON(text []byte) (*yaml.Node, error) {
	if syntax, ok := errors.AsType[*json.SyntaxError](json.Unmarshal(text, new(json.RawMessage))); ok {
		return nil, faultAt(lineOf(text[:syntax.Offset]), "invalid JSON: %w", syntax)
	}
	p := &jsonParser{text: text, decoder: json.NewDecoder(bytes.NewReader(text)), line: 1}
	p.decoder.UseNumber()
	return p.node()
}

// A jsonParser converts valid JSON, whose depth is limited, to nodes.
type jsonParser struct {
	text    []byte
	decoder *json.Decoder
	offset  int64 // the end of the last token
	line    int   // of the last token
	nodes   int
}

func (p *jsonParser) token() (json.Token, error) {
	token, err := p.decoder.Token()
	end := p.decoder.InputOffset()
	p.line += bytes.Count(p.text[p.offset:end], []byte("\n"))
	p.offset = end
	return token, err
}

// node reads the next name or value.
func (p *jsonParser) node() (*yaml.Node, error) {
	token, err := p.token()
	if err != nil {
		return nil, err
	}
	p.nodes++
	if p.nodes > maxExpansion {
		return nil, faultAt(p.line, "%w", errExpandsTooFar)
	}
	switch token {
	case nil:
		return &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!null", Line: p.line}, nil
	case json.Delim('{'):
		return p.collection(yaml.MappingNode)
	case json.Delim('['):
		return p.collection(yaml.SequenceNode)
	}
	return &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!str", Value: fmt.Sprint(token), Line: p.line}, nil
}

// collection reads the rest of an object or array.
func (p *jsonParser) collection(kind yaml.Kind) (*yaml.Node, error) {
	n := &yaml.Node{Kind: kind, Line: p.line}
	for p.decoder.More() {
		child, err := p.node()
		if err != nil {
			return nil, err
		}
		n.Content = append(n.Content, child)
	}
	_, err := p.token() // the closing bracket
	return n, err
}
