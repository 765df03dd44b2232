package store

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"lictor/internal/state"
)

// Some names differ only in letter case, and some are prefixes of others.
var (
	linkIDs   = []string{"aaaaaaaa-0000-4000-8000-000000000000", "AAAAAAAA-0000-4000-8000-000000000000", "aaaaaaaa-0000-4000-8000-000000000001", someID}
	linkNames = []string{"web", "Web", "web-2", "we", "db"}
)

func randomGrants(random *rand.Rand) Grants {
	pick := func(from ...string) string { return from[random.IntN(len(from))] }
	var g Grants
	for range random.IntN(6) {
		switch random.IntN(6) {
		case 0:
			g.Policies = append(g.Policies, Link{ID: pick(linkIDs...)})
		case 1:
			g.Roles = append(g.Roles, Link{ID: pick(linkIDs...)})
		case 2:
			g.ServiceIdentities = append(g.ServiceIdentities, ServiceIdentity{ServiceName: pick(linkNames...)})
		case 3:
			g.NodeIdentities = append(g.NodeIdentities, NodeIdentity{pick(linkNames...), pick("dc1", "dc2")})
		case 4:
			g.TemplatedPolicies = append(g.TemplatedPolicies,
				TemplatedPolicy{TemplateName: pick("builtin/service", "builtin/node"), TemplateVariables: &TemplateVariables{pick(linkNames...)}})
		case 5:
			g.TemplatedPolicies = append(g.TemplatedPolicies, TemplatedPolicy{TemplateName: "builtin/service"})
		}
	}
	return g
}

// changeLinks writes or deletes a random token or role, or deletes an auth method.
func changeLinks(t *testing.T, tx *state.Tx, random *rand.Rand) {
	id, method := fmt.Sprintf("%08d-0000-4000-8000-000000000000", random.IntN(25)), linkNames[random.IntN(len(linkNames))]
	switch random.IntN(10) {
	case 0:
		Tokens.Delete(tx, &Token{AccessorID: id})
	case 1:
		Roles.Delete(tx, &Role{ID: id})
	case 2:
		want := scanFor(tx, Tokens, func(t *Token) bool { return t.AuthMethod != method })
		AuthMethods.Insert(tx, &AuthMethod{Name: method})
		deleteMethod(tx, strings.ToUpper(method), func(*Token) bool { return true })
		if got := slices.Collect(Tokens.All(tx)); !slices.Equal(got, want) {
			t.Fatalf("deleting the auth method %s left %d tokens, want %d", method, len(got), len(want))
		}
	case 3, 4:
		putRole(tx, Role{ID: id, Name: id, Grants: randomGrants(random)})
	case 5, 6:
		putToken(tx, Token{AccessorID: id, SecretID: id, Grants: randomGrants(random), AuthMethod: method})
	default:
		putToken(tx, Token{AccessorID: id, SecretID: id, Grants: randomGrants(random)})
	}
}

func scanFor[T any](tx *state.Tx, table *state.Table[T], keep func(*T) bool) []*T {
	return slices.DeleteFunc(slices.Collect(table.All(tx)), func(row *T) bool { return !keep(row) })
}

func hasLink(links []Link, id string) bool {
	return slices.ContainsFunc(links, func(l Link) bool { return strings.EqualFold(l.ID, id) })
}

func hasService(g Grants, service string) bool {
	return slices.ContainsFunc(g.ServiceIdentities, func(s ServiceIdentity) bool { return s.ServiceName == service }) ||
		slices.ContainsFunc(g.TemplatedPolicies, func(p TemplatedPolicy) bool {
			return p.TemplateName == "builtin/service" && p.TemplateVariables != nil && p.TemplateVariables.Name == service
		})
}

// compareWithScans requires each lookup to return the rows of a scan, in the same order.
func compareWithScans(t *testing.T, tx *state.Tx) {
	t.Helper()
	tokens := func(q ListTokens, keep func(*Token) bool) {
		if got, want := slices.Collect(q.rows(tx)), scanFor(tx, Tokens, keep); !slices.Equal(got, want) {
			t.Fatalf("%+q: got %d tokens, want %d", q, len(got), len(want))
		}
	}
	for _, id := range linkIDs {
		tokens(ListTokens{Policy: id}, func(t *Token) bool { return hasLink(t.Policies, id) })
		tokens(ListTokens{Role: id}, func(t *Token) bool { return hasLink(t.Roles, id) })
		got, want := slices.Collect((&ListRoles{id}).rows(tx)), scanFor(tx, Roles, func(r *Role) bool { return hasLink(r.Policies, id) })
		if !slices.Equal(got, want) {
			t.Fatalf("policy %s: got %d roles, want %d", id, len(got), len(want))
		}
	}
	for _, name := range slices.Concat(linkNames, []string{"WEB", "w", "web\x000"}) {
		tokens(ListTokens{AuthMethod: name}, func(t *Token) bool { return strings.EqualFold(t.AuthMethod, name) })
		tokens(ListTokens{ServiceName: name}, func(t *Token) bool { return hasService(t.Grants, name) })
		got, want := slices.Collect(linked(tx, Tokens, toNode, name)), scanFor(tx, Tokens, func(t *Token) bool {
			return slices.ContainsFunc(t.NodeIdentities, func(n NodeIdentity) bool { return n.NodeName == name })
		})
		if !slices.Equal(got, want) {
			t.Fatalf("node %q: got %d tokens, want %d", name, len(got), len(want))
		}
	}
}

func TestLinksIndexEqualsScan(t *testing.T) {
	random := rand.New(rand.NewPCG(7, 8))
	db, err := state.Open(Tables()...)
	if err != nil {
		t.Fatal(err)
	}
	for step := range uint64(400) {
		tx := db.Write(step + 1)
		for range 1 + random.IntN(3) {
			changeLinks(t, tx, random)
		}
		tx.Commit()
		compareWithScans(t, db.ReadUnwatched())
		if step%50 != 49 {
			continue
		}
		var snapshot bytes.Buffer
		if _, err := db.Snapshot().WriteTo(&snapshot); err != nil {
			t.Fatal(err)
		}
		if err := db.Restore(&snapshot); err != nil {
			t.Fatal(err)
		}
		compareWithScans(t, db.ReadUnwatched())
	}
}
