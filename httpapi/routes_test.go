package httpapi

import (
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"reflect"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"testing"

	"lictor/httpapi/spec"
)

// sharedParameters are the functions that read the parameters of docs/reference/api.md. Package internal/test/integration/apidoc checks the
// features that stand for them. The values of rowParameters count only where a handler uses them.
var sharedParameters = map[string]bool{
	"readOptions": true, "rpcHeader": true, "requestToken": true, "clientToken": true, "wantsPretty": true, "wantsCached": true, "writeResult": true,
	"Server.registryRequest": true, "Server.rowParameters": true, "Server.fail": true, "isBlocking": true,
	"hasFilter": true, // decides only whether a problem is reported
}

var rowParameterNames = map[string]string{"tags": "tag", "meta": "node-meta", "filter": "filter", "near": "near", "peer": "peer"}

// refusedParameters are read only to return an error, by the function that reads them.
var refusedParameters = map[string]string{
	"rejectHistoryParameters":         "history revision",
	"rejectFilter":                    "filter",
	"parseHistoryRequest":             "peer",
	"healthHandler.parseServiceQuery": "sg sameness-group",
	"decodePeering":                   "partition",
	"snapshotHandler.restoreBody":     "datacenter",
}

// usesCache stands for a call of discoveryOptions, which implements ?cached.
const usesCache = "cached"

// The parameters that a handler's source reads are those that its operations declare.
func TestHandlersReadTheDeclaredParameters(t *testing.T) {
	functions := parseFunctions(t)
	var routes []route // without the filters that routeTable adds
	for _, family := range families {
		routes = append(routes, family.routes(nil)...)
	}
	for _, rt := range routes {
		for _, b := range rt.bindings {
			declared := declaredParameters(b.operations)
			if rt.path == "/v1/watch" { // its parameters are in tables
				for kind := range selectorEndpoints {
					if !declared[kind] {
						t.Errorf("/v1/watch does not declare the selector %s", kind)
					}
				}
				continue
			}
			scan := parameterScan{functions: functions, visited: map[string]bool{}, read: map[string]bool{}}
			scan.visit(functionName(b.handle))
			for name := range scan.read {
				// Only a read may set local-only; the keyring's handlers share one parser.
				if !declared[name] && name != "dc" && name != "local-only" {
					t.Errorf("%s %s reads ?%s, but does not declare it", b.method, rt.path, name)
				}
			}
			for name := range declared {
				if !scan.read[name] && name != "note" && name != "wait" && name != "stale" { // rpcHeader and readOptions read these
					t.Errorf("%s %s declares ?%s, but does not read it", b.method, rt.path, name)
				}
			}
		}
	}
}

func declaredParameters(operations []spec.Operation) map[string]bool {
	declared := map[string]bool{}
	for _, o := range operations {
		for _, p := range o.Params {
			declared[p.Name] = true
		}
		if o.Features.Has(spec.Filter) {
			declared["filter"] = true
		}
		if o.Features.Has(spec.Cached) {
			declared[usesCache] = true
		}
	}
	return declared
}

// functionName returns a name such as "kvHandler.get".
func functionName(h handler) string {
	name := runtime.FuncForPC(reflect.ValueOf(h).Pointer()).Name()
	return strings.TrimSuffix(strings.TrimPrefix(name, "lictor/httpapi."), "-fm")
}

// parseFunctions returns the package's functions and methods by functionName.
func parseFunctions(t *testing.T) map[string]*ast.FuncDecl {
	t.Helper()
	names, err := filepath.Glob("*.go")
	if err != nil {
		t.Fatal(err)
	}
	functions := map[string]*ast.FuncDecl{}
	for _, name := range names {
		if strings.HasSuffix(name, "_test.go") {
			continue
		}
		file, err := parser.ParseFile(token.NewFileSet(), name, nil, 0)
		if err != nil {
			t.Fatal(err)
		}
		for _, declaration := range file.Decls {
			if f, ok := declaration.(*ast.FuncDecl); ok {
				functions[strings.TrimPrefix(receiverType(f)+"."+f.Name.Name, ".")] = f
			}
		}
	}
	return functions
}

func receiverType(f *ast.FuncDecl) string {
	if f.Recv == nil {
		return ""
	}
	receiver := f.Recv.List[0].Type
	if pointer, ok := receiver.(*ast.StarExpr); ok {
		receiver = pointer.X
	}
	return identifier(receiver)
}

func identifier(e ast.Expr) string {
	if name, ok := e.(*ast.Ident); ok {
		return name.Name
	}
	return ""
}

// A parameterScan collects the query parameters that a function and its callees read. It relies on the package's conventions:
// receivers are h or s, a url.Values that is passed on or indexed is q, and the result of rowParameters is p.
type parameterScan struct {
	functions     map[string]*ast.FuncDecl
	visited, read map[string]bool
}

// parameterLiteral matches a quoted parameter name. The names of headers start with a capital.
var parameterLiteral = regexp.MustCompile(`^"([a-z][a-z_-]*)"$`)

func (s *parameterScan) visit(name string) {
	if name == "Server.discoveryOptions" || name == "markCacheable" {
		s.read[usesCache] = true
		return
	}
	f := s.functions[name]
	if f == nil || s.visited[name] || sharedParameters[name] {
		return
	}
	s.visited[name] = true
	record := func(arguments ...ast.Expr) {
		for _, argument := range arguments {
			literal, ok := argument.(*ast.BasicLit)
			if !ok {
				continue
			}
			if m := parameterLiteral.FindStringSubmatch(literal.Value); m != nil && !slices.Contains(strings.Fields(refusedParameters[name]), m[1]) {
				s.read[m[1]] = true
			}
		}
	}
	for node := range ast.Preorder(f.Body) {
		switch node := node.(type) {
		case *ast.IndexExpr:
			if identifier(node.X) == "q" {
				record(node.Index)
			}
		case *ast.SelectorExpr:
			if parameter := rowParameterNames[node.Sel.Name]; parameter != "" && identifier(node.X) == "p" {
				s.read[parameter] = true
			}
		case *ast.CompositeLit:
			if name == "parseSourceDestination" { // which loops over a table of names
				record(node.Elts...)
			}
		case *ast.CallExpr:
			method, isMethod := node.Fun.(*ast.SelectorExpr)
			isLookup := isMethod && (method.Sel.Name == "Get" || method.Sel.Name == "Has")
			if isLookup || (len(node.Args) > 0 && identifier(node.Args[0]) == "q") {
				record(node.Args...)
			}
			s.visit(s.callee(f, node))
		}
	}
}

// callee returns the functionName of what a call in the function from refers to.
func (s *parameterScan) callee(from *ast.FuncDecl, call *ast.CallExpr) string {
	method, ok := call.Fun.(*ast.SelectorExpr)
	if !ok {
		return identifier(call.Fun)
	}
	if conversion, ok := method.X.(*ast.CallExpr); ok {
		return identifier(conversion.Fun) + "." + method.Sel.Name
	}
	if receiver := identifier(method.X); receiver != "h" && receiver != "s" {
		return ""
	}
	if own := receiverType(from) + "." + method.Sel.Name; s.functions[own] != nil {
		return own
	}
	return "Server." + method.Sel.Name
}
