package configentry

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/hashicorp/consul/api"

	"lictor/catalog"
	"lictor/internal/acl"
	"lictor/internal/state"
	"lictor/internal/view/list"
)

func TestListFilters(t *testing.T) {
	s := newService(t)
	s.mustWrite(t, webHTTP, `{"Kind":"mesh"}`, entryJSON(ServiceIntentions, `"Sources":[{"Name":"a","Action":"deny"}]`),
		`{"Kind":"service-defaults","Name":"db","Meta":{"a":"b"},"Destination":{"Addresses":["db.test"],"Port":1}}`)
	cases := map[List]string{
		{Kind: ServiceDefaults, Filter: "Protocol == http and Name == web"}: "web",
		{Kind: ServiceDefaults, Filter: "Destination.Port == 1"}:            "db",
		{Kind: ServiceIntentions, Filter: "Sources.Action == deny"}:         "web",
		{Kind: "", Filter: "Meta.a == b or Name == mesh"}:                   "mesh db",
	}
	for kind := range kinds {
		cases[List{Kind: kind, Filter: "Name == none and Meta.a == b"}] = ""
	}
	for q, want := range cases {
		l, _, err := s.List().Evaluate(s.Log.DB().Read(), acl.AllowAll(), &q)
		var names []string
		for _, e := range l.Rows {
			names = append(names, e.Name)
		}
		if got := strings.Join(names, " "); err != nil || got != want {
			t.Errorf("%v: got %q, %v, want %q", q, got, err, want)
		}
	}
	if _, _, err := s.List().Evaluate(s.Log.DB().Read(), acl.AllowAll(), &List{Kind: ServiceRouter, Filter: "Protocol == http"}); err == nil {
		t.Error("a selector of another kind was accepted")
	}
}

// Consul's CLI prints what its API client decodes.
func TestCLIJSONMatchesAPIClient(t *testing.T) {
	s := newService(t)
	s.mustWrite(t, allHTTP, `{"Kind":"mesh","HTTP":{}}`,
		entryJSON(ServiceDefaults, `"Expose":{"Paths":[{}]},"UpstreamConfig":{"Defaults":{"Limits":{},"PassiveHealthCheck":{"Interval":"1s"}}}`),
		entryJSON(ServiceResolver, `"ConnectTimeout":"1s","Subsets":{"a":{}}`),
		entryJSON(ServiceRouter, `"Routes":[{"Destination":{"IdleTimeout":"1m"}}]`),
		entryJSON(ServiceIntentions, `"Sources":[{"Name":"a","Action":"deny"}]`),
		entryJSON(IngressGateway, `"Defaults":{},"Listeners":[{"Port":1,"Protocol":"http","Services":[{"Name":"a"}]}]`),
		entryJSON(TerminatingGateway, `"Services":[{"Name":"a"}]`),
		entryJSON(APIGateway, `"Listeners":[{"Port":1,"Protocol":"http"}]`),
		entryJSON(HTTPRoute, `"Rules":[{"Services":[{"Name":"a"}]}]`))
	decoded := func(text []byte, err error) (v any) {
		if err != nil || json.Unmarshal(text, &v) != nil {
			t.Fatalf("%s, %v", text, err)
		}
		return v
	}
	for e := range Entries.All(s.Log.DB().Read()) {
		response, err := json.Marshal(e)
		if err != nil {
			t.Fatal(err)
		}
		client, err := api.MakeConfigEntry(e.Kind, e.Name)
		if err != nil || json.Unmarshal(response, client) != nil {
			t.Fatalf("%s, %v", response, err)
		}
		if d := cmp.Diff(decoded(json.Marshal(client)), decoded(CLIJSON(e.Kind, response))); d != "" {
			t.Errorf("%s: -want +got\n%s", e.Kind, d)
		}
	}
}

func TestListIsMaintainedByKind(t *testing.T) {
	log, err := state.NewLocal(1, append(Tables(), catalog.Tables()...)...)
	if err != nil {
		t.Fatal(err)
	}
	query := new(Service).List()
	source, err := query.Open(&List{Kind: ServiceResolver})
	if err != nil {
		t.Fatal(err)
	}
	last := list.Evaluation{Rows: query.Empty()}
	for _, step := range []struct {
		command state.Command
		want    string
	}{
		{&Put{Entry: Entry{Kind: ServiceResolver, Name: "web", Text: "{}"}}, "web{}"},
		{&Put{Entry: Entry{Kind: ServiceDefaults, Name: "db", Text: "{}"}}, "web{}"},
		{&Put{Entry: Entry{Kind: ServiceResolver, Name: "db", Text: "{}"}}, "db{}web{}"},
		{&Put{Entry: Entry{Kind: ServiceResolver, Name: "Web", Text: "{ }"}}, "db{}Web{ }"},
		{&Delete{Kind: ServiceResolver, Name: "db"}, "Web{ }"},
	} {
		if _, err := log.Apply(t.Context(), step.command); err != nil {
			t.Fatal(err)
		}
		if last, err = source.Update(log.DB().Read(), last); err != nil {
			t.Fatal(err)
		}
		got := ""
		for _, e := range query.Result(last.Rows, false).Rows {
			got += e.Name + e.Text
		}
		if got != step.want {
			t.Errorf("after %+v: got %s, want %s", step.command, got, step.want)
		}
	}
}
