package configentry

import (
	"encoding/json"
	"math/rand/v2"
	"strings"
	"testing"

	"lictor/catalog"
	"lictor/internal/acl"
)

// writeIntention changes an intention and returns the error text.
func (s *Service) writeIntention(t *testing.T, verb string, i Intention) string {
	t.Helper()
	newChange := Exact
	if i.ID != "" {
		newChange = Legacy
	}
	c, err := newChange(&i, verb)
	if err == nil {
		_, err = s.ChangeIntention(t.Context(), acl.AllowAll(), c)
	}
	if err != nil {
		return err.Error()
	}
	return ""
}

func (s *Service) verdict(t *testing.T, source, destination string) Verdict {
	t.Helper()
	v, _, err := s.Check(s.Log.DB().Read(), acl.AllowAll(), &CheckCall{Source: source, Destination: destination})
	if err != nil {
		t.Fatal(err)
	}
	return v
}

func TestIntentionsDecideByPrecedence(t *testing.T) {
	s := newService(t)
	if v := s.verdict(t, "web", "db"); !v.Allowed {
		t.Errorf("no intentions, default allow: %+v", v)
	}
	s.DefaultDeny = true
	if v := s.verdict(t, "web", "db"); v.Allowed {
		t.Errorf("no intentions, default deny: %+v", v)
	}
	s.DefaultDeny = false
	for _, i := range []Intention{
		{SourceName: "*", DestinationName: "*", Action: Deny},
		{SourceName: "web", DestinationName: "*", Action: Allow},
		{SourceName: "*", DestinationName: "db", Action: Deny},
		{SourceName: "api", DestinationName: "db", Action: Allow},
		{SourceName: "api", SourcePeer: "far", DestinationName: "db", Action: Deny},
	} {
		if err := s.writeIntention(t, UpsertIntention, i); err != "" {
			t.Fatal(err)
		}
	}
	for _, c := range []struct {
		source, destination string
		allowed             bool
	}{{"api", "db", true}, {"web", "db", false}, {"web", "x", true}, {"x", "y", false}, {"api", "x", false}} {
		if v := s.verdict(t, c.source, c.destination); v.Allowed != c.allowed || !strings.Contains(v.Reason, "intention") {
			t.Errorf("%s to %s: %+v", c.source, c.destination, v)
		}
	}
}

const idA, idB = "11111111-0000-4000-8000-000000000001", "11111111-0000-4000-8000-000000000002"

// The legacy API can change intentions by ID until the entry is written through another API.
func TestIntentionsWithIDs(t *testing.T) {
	s := newService(t)
	web := Intention{ID: idA, SourceName: "web", DestinationName: "db", Action: Allow, Meta: map[string]string{"k": "v"}}
	if err := s.writeIntention(t, CreateIntention, web); err != "" {
		t.Fatal(err)
	}
	web.ID = idB
	if err := s.writeIntention(t, CreateIntention, web); err != `Sources[1] defines "web" more than once` {
		t.Error(err)
	}
	web.ID, web.Action = idA, Deny
	if err := s.writeIntention(t, UpdateIntention, web); err != "" || s.verdict(t, "web", "db").Allowed {
		t.Error(err)
	}
	moved := web
	moved.DestinationName = "other"
	if err := s.writeIntention(t, UpdateIntention, moved); !strings.HasPrefix(err, "Cannot modify Destination") {
		t.Error(err)
	}
	moved.ID = idB
	if err := s.writeIntention(t, UpdateIntention, moved); err != "Cannot modify non-existent intention: '"+idB+"'" {
		t.Error(err)
	}
	if err := s.writeIntention(t, UpsertIntention, Intention{SourceName: "api", DestinationName: "db", Action: Allow}); err != "" {
		t.Fatal(err)
	}
	if err := s.writeIntention(t, CreateIntention, Intention{ID: idB, SourceName: "x", DestinationName: "db", Action: Allow}); !strings.HasPrefix(err, "cannot use legacy intention API") {
		t.Error(err)
	}
	if text := Find(s.Log.DB().Read(), ServiceIntentions, "db").Text; strings.Contains(text, "Legacy") {
		t.Errorf("legacy fields remain: %s", text)
	}
	for _, name := range []string{"api", "web", "nobody"} {
		if err := s.writeIntention(t, DeleteIntention, Intention{SourceName: name, DestinationName: "db"}); err != "" {
			t.Error(err)
		}
	}
	if e := Find(s.Log.DB().Read(), ServiceIntentions, "db"); e != nil {
		t.Errorf("an entry without sources is left: %+v", e)
	}
}

// Invalid intentions are rejected with the reason.
func TestInvalidIntentionsAreRejected(t *testing.T) {
	s := newService(t)
	for _, c := range []struct {
		i    Intention
		want string
	}{
		{Intention{ID: idA, DestinationName: "db"}, "2 errors occurred:\n\t* SourceName must be set\n\t* Action must be set to 'allow' or 'deny'\n\n"},
		{Intention{ID: idA, SourceName: "a", DestinationName: "d*", Action: Allow}, "1 error occurred:\n\t* DestinationName: wildcard character '*' cannot be used with partial values\n\n"},
	} {
		if err := s.writeIntention(t, CreateIntention, c.i); err != c.want {
			t.Errorf("got %q, want %q", err, c.want)
		}
	}
	l7 := Intention{SourceName: "a", DestinationName: "x", Permissions: []*Permission{{Action: Allow, HTTP: &HTTPPermission{PathPrefix: "/"}}}}
	if err := s.writeIntention(t, UpsertIntention, l7); err != `service "x" has protocol "tcp", which is incompatible with L7 intentions permissions; `+
		`set Protocol to "http", "http2" or "grpc" in a service-defaults entry named "x"` {
		t.Error(err)
	}
	if err := s.write(t, `{"Kind":"service-defaults","Name":"x","Protocol":"http"}`); err != "" {
		t.Fatal(err)
	}
	if err := s.writeIntention(t, UpsertIntention, l7); err != "" {
		t.Error(err)
	}
	if v := s.verdict(t, "a", "x"); v.Allowed {
		t.Errorf("an L7 intention allowed an L4 check: %+v", v)
	}
	if err := s.write(t, `{"Kind":"service-defaults","Name":"x","Protocol":"tcp"}`); !strings.Contains(err, "incompatible with L7 intentions") {
		t.Error(err)
	}
}

// only allows access to the intentions of one service.
type only struct {
	acl.Authorizer
	name string
}

func (o only) Allow(r acl.Resource, name string, _ acl.Access) bool {
	return r == acl.Intention && name == o.name
}

// A token reads the intentions that name its service on either side, and writes those with it as the destination.
func TestIntentionACLs(t *testing.T) {
	s := newService(t)
	for _, i := range []Intention{{SourceName: "a", DestinationName: "b", Action: Allow}, {SourceName: "c", DestinationName: "a", Action: Allow},
		{SourceName: "c", DestinationName: "d", Action: Allow}} {
		if err := s.writeIntention(t, UpsertIntention, i); err != "" {
			t.Fatal(err)
		}
	}
	az := only{acl.DenyAll(), "a"}
	d, _, err := s.ListIntentions(s.Log.DB().Read(), az, &ListIntentions{})
	var seen []Intention
	if err != nil || json.Unmarshal([]byte(d.Text), &seen) != nil || len(seen) != 2 || !d.Filtered {
		t.Errorf("%s %v", d.Text, err)
	}
	if _, _, err := s.Match(s.Log.DB().Read(), az, &Match{Names: catalog.ListOf("a", "d")}); err == nil {
		t.Error("Match succeeded for a service that the token cannot read")
	}
	for destination, allowed := range map[string]bool{"a": true, "d": false, "*": false} {
		c, err := Exact(&Intention{SourceName: "x", DestinationName: destination, Action: Deny}, UpsertIntention)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := s.ChangeIntention(t.Context(), az, c); (err == nil) != allowed {
			t.Errorf("%s: %v", destination, err)
		}
	}
}

// An empty ID must not select an intention, which would bypass the ACL check of its destination. IDs are unique.
func TestIntentionIDValidation(t *testing.T) {
	s := newService(t)
	if err := s.writeIntention(t, UpsertIntention, Intention{SourceName: "web", DestinationName: "db", Action: Deny}); err != "" {
		t.Fatal(err)
	}
	if err := s.writeIntention(t, CreateIntention, Intention{ID: idA, SourceName: "web", DestinationName: "api", Action: Deny}); err != "" {
		t.Fatal(err)
	}
	for _, c := range []struct {
		change ChangeIntention
		want   string
	}{
		{ChangeIntention{Verb: UpdateIntention, Destination: "a"}, "Cannot modify non-existent intention: ''"},
		{ChangeIntention{Verb: DeleteIntention}, "Cannot delete non-existent intention: ''"},
		{ChangeIntention{Verb: CreateIntention, Destination: "a"}, "ID is required to create an intention"},
		{ChangeIntention{Verb: CreateIntention, ID: idA, Destination: "a"}, "An intention with ID '" + idA + "' already exists"},
	} {
		c.change.Source = `{"Name": "web", "Action": "allow"}`
		if _, err := s.ChangeIntention(t.Context(), only{acl.DenyAll(), "a"}, &c.change); err == nil || err.Error() != c.want {
			t.Errorf("%s: %v", c.want, err)
		}
	}
	if s.verdict(t, "web", "db").Allowed || s.verdict(t, "web", "api").Allowed {
		t.Error("an intention of another service was modified")
	}
}

// Adding a deny intention never allows a connection that was denied before.
func TestAddingDenyNeverAllowsMore(t *testing.T) {
	names := []string{"a", "b", "c", wildcard}
	permissions := []*Permission{{Action: Allow, HTTP: &HTTPPermission{PathPrefix: "/"}}, {Action: Deny, HTTP: &HTTPPermission{PathExact: "/x"}}}
	denied := 0
	for seed := range uint64(200) {
		random := rand.New(rand.NewPCG(seed, 0))
		s := newService(t)
		s.DefaultDeny = seed%2 == 0
		if err := s.write(t, `{"Kind": "service-defaults", "Name": "a", "Protocol": "http"}`); err != "" { // Permissions require an L7 protocol
			t.Fatal(err)
		}
		intention := func(action string) Intention {
			i := Intention{SourceName: names[random.IntN(4)], DestinationName: names[random.IntN(4)], Action: action}
			if i.SourceName != wildcard && random.IntN(4) == 0 {
				i.SourcePeer = "far"
			}
			if i.DestinationName == "a" && random.IntN(3) == 0 {
				first := random.IntN(2)
				if action == Deny {
					first = 1
				}
				i.Action, i.Permissions = "", permissions[first:]
			}
			return i
		}
		add := func(i Intention) {
			if err := s.writeIntention(t, UpsertIntention, i); err != "" {
				t.Fatalf("seed %d: %+v: %s", seed, i, err)
			}
		}
		for range random.IntN(12) {
			add(intention([]string{Allow, Deny}[random.IntN(2)]))
		}
		before := map[[2]string]bool{}
		for _, source := range names[:3] {
			for _, destination := range names[:3] {
				before[[2]string{source, destination}] = s.verdict(t, source, destination).Allowed
			}
		}
		denial := intention(Deny)
		add(denial)
		for call, allowed := range before {
			after := s.verdict(t, call[0], call[1])
			if after.Allowed && !allowed {
				t.Errorf("seed %d: %s may call %s after adding %s", seed, call[0], call[1], &denial)
			}
			if allowed && !after.Allowed {
				denied++
			}
			if after.Allowed && denial.SourcePeer == "" && denial.SourceName == call[0] && denial.DestinationName == call[1] {
				t.Errorf("seed %d: %s may call %s despite an exact deny intention", seed, call[0], call[1])
			}
		}
	}
	if denied < 50 {
		t.Errorf("the added deny intentions denied only %d connections", denied)
	}
}

func TestIntentionsShowTheirEntryMeta(t *testing.T) {
	s := newService(t)
	if err := s.write(t, `{"Kind":"service-intentions","Name":"db","Meta":{"owner":"ops"},"Sources":[{"Name":"web","Action":"allow"}]}`); err != "" {
		t.Fatal(err)
	}
	tx, az := s.Log.DB().Read(), acl.AllowAll()
	listed, _, _ := s.ListIntentions(tx, az, &ListIntentions{Filter: `Meta.owner == ops`})
	exact, _, _ := s.OneIntention(tx, az, &OneIntention{Source: "web", Destination: "db"})
	for _, d := range []Document{listed, exact} {
		if !strings.Contains(d.Text, `"Meta":{"owner":"ops"}`) {
			t.Errorf("got %s", d.Text)
		}
	}
}
