package consulrpc

import (
	"bufio"
	"bytes"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"lictor/internal/consulwire"
)

// testdata/methods.jsonl.gz has the largest recorded request of each method that a client calls.
func TestAllRecordedMethodsExist(t *testing.T) {
	found := map[string]bool{}
	for _, r := range Load(t, "methods") {
		if _, found[r.Method] = consulwire.Methods[r.Method]; !found[r.Method] {
			t.Errorf("%s is missing", r.Method)
		}
	}
	if len(found) != 107 {
		t.Errorf("%d methods are recorded, want 107", len(found))
	}
}

const neverBlock = `max_query_time = "1ms" default_query_time = "1ms" performance { rpc_hold_timeout = "1ms" }`

func assertNoHandlerPanic(t *testing.T, s *Server, request []byte) {
	t.Helper()
	if _, err := s.CallRaw(request); s.Session.IsClosed() || strings.Contains(fmt.Sprint(err), "internal error in") {
		t.Errorf("%v: %.1500s", err, fmt.Sprint(Unpack(string(request))))
	}
}

// FuzzMethods covers framing, decoding and translation. It has no valid token, so fuzzed writes are never applied.
func FuzzMethods(f *testing.F) {
	names := slices.Sorted(maps.Keys(consulwire.Methods))
	for _, r := range Load(f, "methods") {
		args, err := consulwire.Encode(r.Args())
		must(f, err)
		f.Add(uint8(slices.Index(names, r.Method)), bytes.ReplaceAll(args, []byte(ManagementToken), bytes.Repeat([]byte("x"), len(ManagementToken))))
	}
	s := Start(f, ACLs, neverBlock)
	f.Fuzz(func(t *testing.T, method uint8, data []byte) {
		decodeErr := consulwire.Decode(data, new(any))
		args, err := consulwire.ReadValue(bufio.NewReader(bytes.NewReader(data)), len(data))
		if err != nil {
			if decodeErr == nil {
				t.Errorf("Decode accepts what ReadValue rejects: %v", err)
			}
			return
		}
		header, err := consulwire.Encode(Map{"ServiceMethod": names[int(method)%len(names)]})
		must(t, err)
		assertNoHandlerPanic(t, s, append(header, args...))
	})
}

// Unlike the fuzz test, these requests are authorized and reach the state machine.
func TestNilAnywhereInArguments(t *testing.T) {
	s := Start(t, ACLs, neverBlock)
	for _, r := range Load(t, "methods") {
		args := r.Args()
		if m, ok := args.(Map); ok {
			m["Token"] = ManagementToken
		}
		for _, variant := range nilVariants(args) {
			assertNoHandlerPanic(t, s, Request(r.Method, variant))
		}
	}
}

// nilVariants returns copies of v in which one list or map is nil, or one nil contains a nil.
func nilVariants(v any) []any {
	variants := []any{nil}
	switch v := v.(type) {
	case nil:
		return []any{[]any{nil}, Map{"a": nil}}
	case Map:
		for _, key := range slices.Sorted(maps.Keys(v)) {
			for _, field := range nilVariants(v[key]) {
				changed := maps.Clone(v)
				changed[key] = field
				variants = append(variants, changed)
			}
		}
	case []any:
		for i := range v {
			for _, element := range nilVariants(v[i]) {
				variants = append(variants, slices.Replace(slices.Clone(v), i, i+1, element))
			}
		}
	default:
		return nil
	}
	return variants
}
