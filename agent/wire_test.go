package agent

import (
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"lictor/agent/server"
	"lictor/catalog"
	"lictor/internal/acl"
	"lictor/internal/enrollment"
	"lictor/internal/federationstate"
	"lictor/internal/rpc"
	"lictor/internal/test/kit/tier"
	"lictor/internal/view"
)

// protocol returns the argument and reply types of all RPC methods and queries, by name.
func protocol() (methods, queries map[string]rpc.Types) {
	var registry rpc.Registry[acl.Authorizer]
	views := view.New(view.Config{})
	server.DeclareMethods(&registry)
	server.DeclareQueries(views)
	return registry.Types(), views.Types()
}

// Every argument and reply survives an encoding round trip, including fields that JSON omits.
func TestRPCTypesRoundTrip(t *testing.T) {
	tier.Slow(t)
	methods, queries := protocol()
	all := maps.Clone(methods)
	maps.Copy(all, queries)
	for name, types := range all {
		t.Run(name, func(t *testing.T) {
			for seed := range uint64(200) {
				f := filler{rand.New(rand.NewPCG(seed, 1))}
				for _, typ := range []reflect.Type{types.Args, types.Reply} {
					f.roundTrip(t, typ)
				}
			}
		})
	}
	for name, types := range queries {
		f := filler{rand.New(rand.NewPCG(7, 7))}
		args, decoded := reflect.New(types.Args), reflect.New(types.Args)
		f.fill(args.Elem(), 0)
		b, err := rpc.Append(nil, args.Interface())
		if err != nil {
			t.Fatal(err)
		}
		if err := rpc.Decode(b, decoded.Interface()); err != nil || !args.Elem().Equal(decoded.Elem()) {
			t.Errorf("arguments of %s changed in a round trip: %v", name, err)
		}
	}
}

// FuzzWire checks that any input that decodes as an RPC type can be encoded again.
func FuzzWire(f *testing.F) {
	methods, queries := protocol()
	maps.Copy(methods, queries)
	var all []reflect.Type
	for _, name := range slices.Sorted(maps.Keys(methods)) {
		all = append(all, methods[name].Args, methods[name].Reply)
	}
	for i, typ := range all {
		v := reflect.New(typ)
		filler{rand.New(rand.NewPCG(uint64(i), 2))}.fill(v.Elem(), 0)
		b, err := rpc.Append(nil, v.Interface())
		if err != nil {
			f.Fatal(err)
		}
		f.Add(i, b)
	}
	f.Fuzz(func(t *testing.T, i int, b []byte) {
		typ := all[uint(i)%uint(len(all))]
		v := reflect.New(typ)
		if err := rpc.Decode(b, v.Interface()); err != nil {
			if rpc.CodeOf(err) != rpc.Invalid {
				t.Errorf("%s: %v", typ, err)
			}
			return
		}
		if _, err := rpc.Append(nil, v.Interface()); err != nil {
			t.Errorf("%s: %v", typ, err)
		}
	})
}

// A filler sets values to random contents.
type filler struct{ *rand.Rand }

func (f filler) roundTrip(t *testing.T, typ reflect.Type) {
	t.Helper()
	sent, received := reflect.New(typ), reflect.New(typ)
	f.fill(sent.Elem(), 0)
	b, err := rpc.Append([]byte("before"), sent.Interface())
	if err != nil {
		t.Fatal(err)
	}
	if err := rpc.Decode(b[len("before"):], received.Interface()); err != nil {
		t.Fatalf("%s: %v", typ, err)
	}
	a, err := json.Marshal(sent.Interface())
	if err != nil {
		t.Fatal(err)
	}
	if b, err := json.Marshal(received.Interface()); err != nil || string(a) != string(b) {
		t.Fatalf("%s changed in a round trip from\n%s\nto\n%s %v", typ, a, b, err)
	}
	if !reflect.DeepEqual(sent.Interface(), received.Interface()) {
		t.Fatalf("%s changed in fields that JSON omits:\n%+v\n%+v", typ, sent.Elem(), received.Elem())
	}
}

func (f filler) text() string {
	return []string{"", "a", "Web-1", "ü€😀", "<&>", "\x00", strings.Repeat("x", 300), fmt.Sprint(f.Uint64())}[f.IntN(8)]
}

func (f filler) fill(v reflect.Value, depth int) {
	switch v.Interface().(type) {
	case time.Time:
		v.Set(reflect.ValueOf(time.Unix(f.Int64N(1<<33), f.Int64N(1e9)).UTC()))
		return
	case catalog.Pairs:
		v.Set(reflect.ValueOf(catalog.PairsOf(map[string]string{"k" + f.text(): "v"})))
		return
	case catalog.Sidecar:
		v.SetString([]string{"", `{"Name":"x"}`}[f.IntN(2)])
		return
	}
	switch v.Kind() {
	case reflect.Bool:
		v.SetBool(f.IntN(2) == 0)
	case reflect.String:
		v.SetString(f.text())
	case reflect.Int, reflect.Int8, reflect.Int16, reflect.Int32, reflect.Int64:
		v.SetInt(f.Int64() >> f.IntN(64) * int64(1-2*f.IntN(2)))
	case reflect.Uint, reflect.Uint8, reflect.Uint16, reflect.Uint32, reflect.Uint64:
		v.SetUint(f.Uint64() >> f.IntN(64) & (1<<v.Type().Bits() - 1))
	case reflect.Float64:
		v.SetFloat(f.NormFloat64())
	case reflect.Interface:
		if x := f.anyJSON(depth); x != nil {
			v.Set(reflect.ValueOf(x))
		}
	case reflect.Pointer:
		if f.IntN(4) > 0 {
			v.Set(reflect.New(v.Type().Elem()))
			f.fill(v.Elem(), depth+1)
		}
	case reflect.Slice:
		f.fillSlice(v, depth)
	case reflect.Map:
		f.fillMap(v, depth)
	case reflect.Struct:
		f.fillStruct(v, depth)
	}
}

// fillSlice leaves named slices nil rather than empty, because neither their generated code nor their JSON distinguishes the two.
func (f filler) fillSlice(v reflect.Value, depth int) {
	n := f.IntN(4) - 1
	if n < 0 || n == 0 && v.Type().Name() != "" {
		return
	}
	v.Set(reflect.MakeSlice(v.Type(), n, n))
	for i := range n {
		f.fill(v.Index(i), depth+1)
	}
}

func (f filler) fillMap(v reflect.Value, depth int) {
	n := f.IntN(4) - 1
	if n < 0 {
		return
	}
	v.Set(reflect.MakeMap(v.Type()))
	for range n {
		key, value := reflect.New(v.Type().Key()).Elem(), reflect.New(v.Type().Elem()).Elem()
		f.fill(key, depth+1)
		f.fill(value, depth+1)
		v.SetMapIndex(key, value)
	}
}

// fillStruct fills the encoded fields. Empty omitempty slices decode as nil, and so do those of the agent CA, whose encoding is stored.
func (f filler) fillStruct(v reflect.Value, depth int) {
	stored := v.Type() == reflect.TypeFor[enrollment.Authority]() || v.Type() == reflect.TypeFor[enrollment.Settings]()
	for i := range v.NumField() {
		field := v.Type().Field(i)
		tag := field.Tag.Get("msg")
		if !field.IsExported() || tag == "-" {
			continue
		}
		f.fill(v.Field(i), depth+1)
		if k := field.Type.Kind(); k == reflect.Slice && (stored || strings.HasSuffix(tag, ",omitempty")) && v.Field(i).Len() == 0 {
			v.Field(i).SetZero()
		}
	}
	switch p := v.Addr().Interface().(type) { // their inner lists are never empty, and generated code would decode one as nil
	case *federationstate.Routes:
		maps.DeleteFunc(p.Gateways, func(_ string, gateways []*catalog.Entry) bool { return len(gateways) == 0 })
	case *federationstate.Push:
		p.Chain = slices.DeleteFunc(p.Chain, func(der []byte) bool { return len(der) == 0 })
	}
}

// anyJSON returns a random JSON value.
func (f filler) anyJSON(depth int) any {
	switch n := f.IntN(7); {
	case n == 0:
		return nil
	case n == 1:
		return f.IntN(2) == 0
	case n == 2:
		return f.NormFloat64()
	case n == 3 && depth < 8:
		list := make([]any, f.IntN(3))
		for i := range list {
			list[i] = f.anyJSON(depth + 1)
		}
		return list
	case n == 4 && depth < 8:
		m := map[string]any{}
		for range f.IntN(3) {
			m[f.text()] = f.anyJSON(depth + 1)
		}
		return m
	}
	return f.text()
}
