package httpapi

import (
	"encoding/json"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/hashicorp/consul/api"

	"lictor/catalog"
	"lictor/catalog/preparedquery"
	"lictor/internal/acl"
	"lictor/internal/txn"
	"lictor/kv"
	"lictor/raftstore/autopilot"
)

func TestMalformedGuardAbortsTransaction(t *testing.T) {
	const set, guard = `"KV":{"Verb":"set","Key":"a"}`, `{"Verb":"check-index","Key":"g","Index":5}`
	for _, c := range []struct{ body, want string }{
		{`[{` + set + `},{"Key":` + guard + `}]`, `unknown field "Key"`},
		{`[{` + set + `},{"Verb":"check-index"}]`, `unknown field "Verb"`},
		{`[{"KV":{"Verb":"cas","Key":"a","Namespace":"","Indx":5}}]`, `unknown field "Indx"`},
		{`[{` + set + `},{"Node":{"Verb":"cas","Node":{"Node":"x","Index":5}}}]`, `unknown field "Index"`},
		{`[{` + set + `,"Node":{"Verb":"get","Node":{"Node":"x"}}}]`, "element 0 holds 2 operations"},
		{`[{"kv":` + guard + `,` + set + `}]`, "element 0 holds 2 operations"},
		{`[{` + set + `},{"KV":` + guard + `,"KV":null}]`, "element 1 holds 2 operations"},
		{`[{` + set + `}][{"KV":` + guard + `}]`, "after the end of the array"},
	} {
		s := newLockServer(t)
		if w := s.do("PUT", "/v1/txn", c.body); w.Code != 400 || !strings.Contains(w.Body.String(), c.want) {
			t.Errorf("%s: %d %s", c.body, w.Code, w.Body)
		}
		if kv.Entries.Get(s.log.DB().Read(), "a") != nil {
			t.Errorf("%s: the write was committed", c.body)
		}
	}
}

func TestIgnoredFieldIsLoggedOnce(t *testing.T) {
	s := newLockServer(t)
	var log strings.Builder
	s.Log = slog.New(slog.NewTextHandler(&log, nil))
	for range 2 {
		w := s.do("PUT", "/v1/txn", `[{"KV":{"Verb":"set","Key":"a","Flags":18446744073709551615,"namespace":"x"},"Node":null}]`)
		if !strings.Contains(w.Body.String(), `"Flags":18446744073709551615`) {
			t.Errorf("%d %s", w.Code, w.Body)
		}
	}
	if strings.Count(log.String(), "field=Namespace") != 1 {
		t.Errorf("log: %s", &log)
	}
}

// populate sets every field below v to a non-zero value, except the fields named in skip.
func populate(v reflect.Value, skip ...string) {
	switch kind := v.Kind(); {
	case kind == reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		populate(v.Elem(), skip...)
	case kind == reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		populate(v.Index(0), skip...)
	case kind == reflect.Map:
		v.Set(reflect.MakeMap(v.Type()))
		v.SetMapIndex(reflect.ValueOf("k"), reflect.Zero(v.Type().Elem()))
	case kind == reflect.Struct:
		for i := range v.NumField() {
			switch name := v.Type().Field(i).Name; {
			case slices.Contains(skip, name):
			case name == "SidecarService": // recursive
				populate(v.Field(i), append(slices.Clip(skip), name)...)
			default:
				populate(v.Field(i), skip...)
			}
		}
	case kind == reflect.String:
		v.SetString("1s")
	case kind == reflect.Bool:
		v.SetBool(true)
	case v.CanInt():
		v.SetInt(1)
	case v.CanUint():
		v.SetUint(1)
	}
}

func TestEveryClientFieldIsAccepted(t *testing.T) {
	s := newLockServer(t)
	full := func(value any, skip ...string) string {
		populate(reflect.ValueOf(value).Elem(), skip...)
		b, err := json.Marshal(value)
		if err != nil {
			t.Fatal(err)
		}
		return string(b)
	}
	request := func(value any) *http.Request {
		return httptest.NewRequest("PUT", "/", strings.NewReader(full(value, "Namespace", "Partition")))
	}
	_, _, serviceErr := decodeService(request(new(api.AgentServiceRegistration)))
	_, checkErr := decodeCheck(request(new(api.AgentCheckRegistration)))
	for name, err := range map[string]error{
		"register":   s.decodeRequest(request(new(api.CatalogRegistration)), new(catalog.Register)),
		"deregister": s.decodeRequest(request(new(api.CatalogDeregistration)), new(catalog.Deregister)),
		"query":      decode(request(new(api.PreparedQueryDefinition)), new(preparedquery.Query)),
		"autopilot":  decodeAutopilotConfig(request(new(api.AutopilotConfiguration)), new(autopilot.Config)),
		"txn":        s.unmarshalIgnoring([]byte(full(new(api.TxnOps))), new(txn.Ops), ignoredInTxn),
		"service":    serviceErr,
		"check":      checkErr,
	} {
		if err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestCatalogWriteBodies(t *testing.T) {
	s := newCatalogServer(t, acl.AllowAll())
	for _, c := range []struct{ route, body, want string }{
		{"register", `{"Node":"Db","Address":"a","Token":"x","CreateIndex":5,"ModifyIndex":5}`, `"CreateIndex":10`},
		{"register", `{"Node":"db","Address":"a"}`, `"Node":"Db"`},
		{"register", `{"Node":"DB","Address":"b"}`, `"Node":"DB"`},
		{"register", `{"Node":"DB","Address":"b","token":"","NodeMeta":{"Token":"kept"}}`, `"Token":"kept"`},
		{"register", `{"Node":"DB","Address":"b","Service":{"Service":"p","Proxy":{"AccessLogs":{},"local_service_port":7}}}`, `"LocalServicePort":7`},
		{"deregister", `{"Node":"DB","ServiceID":"p","Token":"x"}`, `"Services":{}`},
	} {
		if status, _, text := s.do("PUT", "/v1/catalog/"+c.route, c.body); status != 200 {
			t.Fatalf("%s: %d %s", c.body, status, text)
		}
		if _, _, got := s.do("GET", "/v1/catalog/node/db", ""); !strings.Contains(got, c.want) {
			t.Errorf("%s: got %s, want %s", c.body, got, c.want)
		}
	}
	if status, _, _ := s.do("PUT", "/v1/catalog/deregister", `{"Node":"DB","Token":"x","Service":"p"}`); status != 400 {
		t.Errorf("a misspelled ServiceID returned %d", status)
	}
}

func TestSessionNullChecks(t *testing.T) {
	s := newLockServer(t)
	for body, want := range map[string]string{
		`{"Checks":null}`:                             `[]`,
		`{"NodeChecks":null}`:                         `null`,
		`{"NodeChecks":[]}`:                           `[]`,
		`{"Checks":null,"NodeChecks":null}`:           `[]`,
		`{"Checks":null,"NodeChecks":["serfHealth"]}`: `["serfHealth"]`,
	} {
		got, err := json.Marshal(roundTrip(s.create(t, body)))
		if err != nil || !strings.Contains(string(got), `"NodeChecks":`+want) {
			t.Errorf("%s: got %s, %v", body, got, err)
		}
	}
}
