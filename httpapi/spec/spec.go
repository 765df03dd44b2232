// Package spec defines how a route of the HTTP API describes itself. The descriptions do not affect how a request is served.
// Package internal/test/integration/apidoc generates the reference and the OpenAPI file from them, and tests them against a running agent.
package spec

// An Operation describes one method on one path. Texts are Markdown, with links relative to docs/reference.
type Operation struct {
	// Path is the part after the path of a prefix route, such as "{id}/clone".
	Path string
	// Summary states the purpose in its first sentence.
	Summary string
	// Permission names the ACL permissions as `resource:access`. Those in the first sentence must suffice for an ordinary request.
	// It starts with "Filtered" if a token without them gets fewer results instead of a denial, and is empty if none is needed.
	Permission string
	Features   Features
	// Params lists the query parameters, apart from those that Features implies.
	Params []Param
	// Request and Response are each a value of the body's Go type, a Media for a body that is not JSON, or nil for no body.
	// Request may be wrapped in Optional.
	Request, Response any
	// Variants lists the other responses, apart from plain-text errors.
	Variants []Variant
}

// Features is a set of the conventions that docs/reference/api.md describes.
type Features uint8

// The features.
const (
	Datacenter     Features = 1 << iota // ?dc
	Blocking                            // ?index and ?wait
	Consistency                         // ?stale, ?max_stale and ?consistent
	Cached                              // ?cached
	Filter                              // ?filter
	NotImplemented                      // the operation only returns an error

	// Read is the set that most reads of the servers' state support.
	Read = Datacenter | Blocking | Consistency
)

// Has reports whether f includes all of other.
func (f Features) Has(other Features) bool { return f&other == other }

// Media is the content type of a body that is not JSON.
type Media string

// Common content types.
const (
	Text   Media = "text/plain"
	Binary Media = "application/octet-stream"
)

// Optional marks a request body that may be empty.
type Optional struct{ Body any }

// A Variant is a response that an operation gives under a condition.
type Variant struct {
	Status int
	When   string
	Body   any // like Operation.Response
}

// A Param is a query parameter.
type Param struct {
	Name       string
	Type       string // "flag", or the name of a JSON Schema type
	Text       string
	IsRequired bool
	IsRepeated bool
}

// Flag returns a parameter that needs no value. List its name in isFlag of package httpapi, so that a false value turns it off.
func Flag(name, text string) Param { return Param{Name: name, Type: "flag", Text: text} }

// String returns a parameter whose value is text.
func String(name, text string) Param { return Param{Name: name, Type: "string", Text: text} }

// Int returns a parameter whose value is an integer.
func Int(name, text string) Param { return Param{Name: name, Type: "integer", Text: text} }

// Bool returns a parameter whose value is true or false.
func Bool(name, text string) Param { return Param{Name: name, Type: "boolean", Text: text} }

// Required returns a copy of p that a request must include.
func (p Param) Required() Param {
	p.IsRequired = true
	return p
}

// Repeated returns a copy of p that a request may include several times.
func (p Param) Repeated() Param {
	p.IsRepeated = true
	return p
}
