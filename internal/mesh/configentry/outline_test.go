package configentry

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"lictor/internal/acl"
	"lictor/internal/state"
)

// The tests in this file compare the functions that use outlines with plain ones, which decode every entry.

var (
	randomNames = []string{wildcard, "a", "A", "b", "c", `q"<é>\`}
	randomPeers = []string{"", "", "", "far"}
	randomIDs   = []string{"", strings.Repeat("1", uuidLength), strings.Repeat("2", uuidLength), "\xff\xfe"}
)

func pick[T any](r *rand.Rand, all ...T) T { return all[r.IntN(len(all))] }

func jsonOf(t *testing.T, v any) string {
	t.Helper()
	text, err := json.Marshal(v)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func randomSource(r *rand.Rand) *Source {
	s := &Source{Name: pick(r, randomNames...), Peer: pick(r, randomPeers...), Description: pick(r, "", `},{"Name":"a"`)}
	if s.Action = pick(r, Allow, Allow, Deny, Deny, ""); s.Action == "" {
		s.Permissions = []*Permission{{Action: pick(r, Allow, Deny), HTTP: &HTTPPermission{PathPrefix: "/x"}}}
	}
	return s
}

// randomIntentions returns a valid entry. Some have a text that setContent would not produce.
func randomIntentions(t *testing.T, r *rand.Rand) *Entry {
	name, content := pick(r, randomNames...), &Intentions{}
	for len(content.Sources) == 0 || content.canonicalize(name) != nil {
		content = &Intentions{JWT: pick(r, nil, nil, &JWTRequirement{}), Meta: pick(r, nil, map[string]string{"of": "entry"})}
		for range 1 + r.IntN(5) {
			s := randomSource(r)
			if s.LegacyID = pick(r, randomIDs...); s.LegacyID != "" {
				s.LegacyMeta, s.LegacyCreateTime = map[string]string{"of": "source"}, new(time.Unix(1, 0).In(time.FixedZone("", 3600)))
			}
			content.Sources = append(content.Sources, s)
		}
	}
	e, err := NewEntry(ServiceIntentions, name, content)
	if err != nil {
		t.Fatal(err)
	}
	if r.IntN(4) == 0 {
		e.Text = strings.Replace(e.Text, `"Type":`, `"Newer": 1, "Type":`, 1)
	}
	return e
}

func randomIntentionCommand(t *testing.T, r *rand.Rand) state.Command {
	switch r.IntN(6) {
	case 0:
		return &Put{Entry: *randomIntentions(t, r), Version: CommandVersion}
	case 1:
		return &Copy{Set: []*Entry{randomIntentions(t, r)}, Gone: []string{key(ServiceIntentions, pick(r, randomNames...))}}
	}
	return &ChangeIntention{Verb: pick(r, CreateIntention, UpdateIntention, UpsertIntention, DeleteIntention), ID: pick(r, randomIDs...),
		Destination: pick(r, randomNames...), Source: jsonOf(t, randomSource(r)), Now: time.Unix(2, 0).UTC(), Version: CommandVersion}
}

// restoredCopy returns a new service that has restored a snapshot of s.
func (s *Service) restoredCopy(t *testing.T) *Service {
	var snapshot bytes.Buffer
	if _, err := s.Log.DB().Snapshot().WriteTo(&snapshot); err != nil {
		t.Fatal(err)
	}
	restored := newService(t)
	if err := restored.Log.DB().Restore(&snapshot); err != nil {
		t.Fatal(err)
	}
	return restored
}

func TestOutlinesAgreeWithDecodedEntries(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 178))
	s := newService(t)
	s.mustWrite(t, allHTTP)
	applied := 0
	for step := range 150 {
		if _, err := s.Log.Apply(t.Context(), randomIntentionCommand(t, r)); err == nil {
			applied++
		}
		s.compareWithDecodedEntries(t)
		if step%10 == 0 {
			s.restoredCopy(t).compareWithDecodedEntries(t)
		}
		if t.Failed() {
			t.Fatalf("at step %d", step)
		}
	}
	if applied < 75 {
		t.Errorf("only %d commands were applied", applied)
	}
}

func (s *Service) compareWithDecodedEntries(t *testing.T) {
	tx := s.Log.DB().Read()
	expect := func(what string, got any, err error, want any) {
		if err != nil || jsonOf(t, got) != jsonOf(t, want) {
			t.Errorf("%s: got %s, %v, want %s", what, jsonOf(t, got), err, jsonOf(t, want))
		}
	}
	var all []*Intention // in stored order
	byEntry := map[*Entry][]*Intention{}
	for e := range Entries.Prefix(tx, "id", state.Key(ServiceIntentions)) {
		if e.derived == nil || e.derived.text != e.Text {
			t.Errorf("the entry %q is stored without its outline", e.Name)
		}
		if got, want := e.outline(), (&Entry{Kind: e.Kind, Name: e.Name, Text: e.Text}).outline(); !sameIndexed(got, want) {
			t.Errorf("the entry %q has the outline %+v, but its text gives %+v", e.Name, got, want)
		}
		byEntry[e], _ = intentionsOf(e)
		all = append(all, byEntry[e]...)
	}
	first := func(list []*Intention, match func(*Intention) bool) (*Intention, int) {
		at := slices.IndexFunc(list, match)
		if at < 0 {
			return nil, at
		}
		return list[at], at
	}
	for _, id := range randomIDs {
		want, _ := first(all, func(i *Intention) bool { return i.ID == id })
		got, err := intentionAt(byID(tx, id))
		expect("ID "+id, got, err, want)
	}
	for _, source := range randomNames {
		var want []*Intention
		for _, i := range all {
			if i.SourcePeer == "" && (i.SourceName == source || i.SourceName == wildcard) {
				want = append(want, i)
			}
		}
		slices.SortFunc(want, comparePrecedence)
		got, err := matchSource(tx, source)
		expect("match by source "+source, got, err, want)
	}
	for _, destination := range randomNames {
		rules, _, _ := s.Rules(tx, acl.AllowAll(), &RulesFor{destination})
		for _, source := range randomNames {
			pair := source + " => " + destination
			expect("check "+pair, s.verdict(t, source, destination), nil, rules.Decide(source))
			for _, peer := range []string{"", "far"} {
				want, wantAt := first(byEntry[Find(tx, ServiceIntentions, destination)], func(i *Intention) bool { return i.SourceName == source && i.SourcePeer == peer })
				got, err := findExact(tx, source, peer, destination)
				expect("exact "+pair, got, err, want)
				_, at, err := (&ChangeIntention{Verb: UpsertIntention, Destination: destination}).find(tx, &Source{Name: source, Peer: peer})
				expect("position of "+pair, at, err, wantAt)
			}
		}
	}
}

// sameIndexed compares the parts of two outlines that decide the indexes and the results of Apply.
func sameIndexed(a, b outline) bool {
	return a.hasL7 == b.hasL7 && slices.Equal(a.byName, b.byName) && slices.EqualFunc(a.sources, b.sources, func(x, y sourceOutline) bool {
		x.text, y.text = "", ""
		return x == y
	})
}

func TestCopyWithNewTextHasItsOwnOutline(t *testing.T) {
	s := newService(t)
	s.mustWrite(t, `{"Kind":"service-intentions","Name":"db","Sources":[{"Name":"web","Action":"allow"}]}`)
	changed := *Find(s.Log.DB().Read(), ServiceIntentions, "db")
	changed.Text = strings.Replace(changed.Text, Allow, Deny, 1)
	if _, err := s.Log.Apply(t.Context(), &Put{Entry: changed}); err != nil {
		t.Fatal(err)
	}
	if v := s.verdict(t, "web", "db"); v.Allowed {
		t.Errorf("got %+v", v)
	}
}

// A snapshot sorts the fields of any row whose type reaches a map or an interface, even through a field that is not encoded.
func TestOutlineDoesNotChangeSnapshots(t *testing.T) {
	s := newService(t)
	s.mustWrite(t, `{"Kind":"service-intentions","Name":"db","Sources":[{"Name":"web","Action":"allow"}]}`)
	row, err := Find(s.Log.DB().Read(), ServiceIntentions, "db").MarshalMsg(nil)
	if err != nil {
		t.Fatal(err)
	}
	var snapshot bytes.Buffer
	if _, err := s.Log.DB().Snapshot().WriteTo(&snapshot); err != nil {
		t.Fatal(err)
	}
	if !bytes.Contains(snapshot.Bytes(), row) {
		t.Errorf("the snapshot %q lacks the row %q", snapshot.Bytes(), row)
	}
}

func TestOneIntentionCostsTheSameAmongManySources(t *testing.T) {
	allocations := func(sources int) float64 {
		s, content := newService(t), &Intentions{}
		for i := range sources {
			content.Sources = append(content.Sources, &Source{Name: fmt.Sprint("app", i), Action: Allow})
		}
		s.mustWrite(t, `{"Kind":"service-intentions","Name":"db","Sources":`+jsonOf(t, content.Sources)+`}`)
		return testing.AllocsPerRun(10, func() {
			tx := s.Log.DB().Read()
			matches, _ := matchSource(tx, "app1")
			exact, _ := findExact(tx, "app1", "", "db")
			if len(matches) != 1 || exact == nil || !s.verdict(t, "app1", "db").Allowed {
				t.Fatal("the intention was not found")
			}
		})
	}
	if few, many := allocations(2), allocations(500); many > 2*few {
		t.Errorf("%.0f allocations among 2 sources, but %.0f among 500", few, many)
	}
}

// randomChainEntry returns an entry that may be inconsistent with others.
func randomChainEntry(t *testing.T, r *rand.Rand) *Entry {
	name, other := pick(r, "a", "b", "c"), pick(r, "a", "b", "c")
	protocol := pick(r, "", "tcp", "http", "http", "http", "grpc")
	text := pick(r,
		`"Kind":"service-defaults","Protocol":"`+protocol+`"`,
		`"Kind":"service-router","Routes":[{"Destination":{"Service":"`+other+`"}}]`,
		`"Kind":"service-splitter","Splits":[{"Weight":100,"Service":"`+other+`"}]`,
		`"Kind":"service-resolver","Failover":{"*":{"Service":"`+other+`"}}`,
		`"Kind":"ingress-gateway","Listeners":[{"Port":1,"Protocol":"`+pick(r, "tcp", "http")+`","Services":[{"Name":"`+other+`"}]}]`,
		"", "", "")
	if text == "" {
		return randomIntentions(t, r)
	}
	return parseEntry(t, `{"Name":"`+name+`",`+text+`}`)
}

func randomProxyDefaults(t *testing.T, r *rand.Rand) *Entry {
	return parseEntry(t, fmt.Sprintf(`{"Kind":"proxy-defaults","Config":{%q:%q,"n":%d}}`, pick(r, "protocol", "Protocol"), pick(r, "", "tcp", "http", "http"), r.Int32()))
}

func parseEntry(t *testing.T, text string) *Entry {
	var f Form
	if err := json.Unmarshal([]byte(text), &f); err != nil {
		t.Fatal(err)
	}
	e, err := Parse(f)
	if err != nil {
		t.Fatal(err)
	}
	return e
}

// checkEveryEntry is checkConsistency for proxy-defaults as earlier releases ran it in Apply.
func checkEveryEntry(s *entryView) error {
	w := &chainValidator{entryView: s, visited: map[chainNode]int{}}
	var services []string
	for _, kind := range []string{ServiceRouter, ServiceSplitter, ServiceResolver, ServiceIntentions} {
		services = append(services, NewLookup(s.tx).Names(kind)...)
	}
	for _, name := range lowerUnique(services) {
		if err := w.checkChain(name); err != nil {
			return err
		}
		for _, source := range OrZero(read[Intentions](s, ServiceIntentions, name)).Sources {
			if len(source.Permissions) > 0 && !IsL7(s.protocol(name)) {
				return errNotL7(nil, name, s.protocol(name))
			}
		}
	}
	for g := range Entries.Prefix(s.tx, "id", state.Key(IngressGateway)) {
		if err := s.checkIngress(g); err != nil {
			return err
		}
	}
	return s.checkExports()
}

// Replication stores entries unchecked, so even a change that keeps the protocol can meet broken chains.
func TestProxyDefaultsAreRefusedAsIfEveryEntryWereChecked(t *testing.T) {
	r := rand.New(rand.NewPCG(2, 178))
	refused := 0
	const rounds = 400
	for round := range rounds {
		s, stored := newService(t), []*Entry{randomProxyDefaults(t, r)}
		for range 1 + r.IntN(5) {
			stored = append(stored, randomChainEntry(t, r))
		}
		if _, err := s.Log.Apply(t.Context(), &Copy{Set: stored}); err != nil {
			t.Fatal(err)
		}
		if round%4 == 0 {
			s = s.restoredCopy(t)
		}
		s.HasConsulSecondary = func() bool { return round%3 == 0 }
		put := &Put{Entry: *randomProxyDefaults(t, r), Version: r.IntN(CommandVersion + 1)}
		pending := entryView{tx: s.Log.DB().ReadUnwatched(), put: &put.Entry}
		want := cmp.Or(new(pending).admitChange(&put.Entry), pending.admitListeners(&put.Entry), s.admitForConsul(pending, &put.Entry))
		if got := s.admitPending(pending, &put.Entry); fmt.Sprint(got) != fmt.Sprint(want) {
			t.Fatalf("round %d: admission returned %v, want %v, with %s", round, got, want, jsonOf(t, stored))
		}
		pending.version0 = put.Version == 0
		want = checkEveryEntry(&pending)
		if _, got := s.Log.Apply(t.Context(), put); fmt.Sprint(got) != fmt.Sprint(want) {
			t.Fatalf("round %d: Apply returned %v, want %v, with %s", round, got, want, jsonOf(t, stored))
		}
		if want != nil {
			refused++
		}
	}
	if refused < rounds/5 || refused > rounds*4/5 {
		t.Errorf("%d of %d changes were refused", refused, rounds)
	}
}
