package preparedquery

import (
	"strings"
	"testing"

	"lictor/internal/acl"
	"lictor/internal/session"
)

func TestIDsIgnoreCase(t *testing.T) {
	const sessionID = "aaaaaaaa-0000-4000-8000-000000000001"
	k, ctx, az := newManager(t), t.Context(), acl.AllowAll()
	if _, err := k.Log.Apply(ctx, &session.Create{Session: session.Session{ID: sessionID, Node: "n1"}}); err != nil {
		t.Fatal(err)
	}
	q := Query{Session: strings.ToUpper(sessionID), Service: Service{Service: "web"}}
	id := k.add(t, q)
	q.ID, q.Service.Service = strings.ToUpper(id), "db"
	if _, err := k.Update(ctx, az, &Set{Query: q}); err != nil {
		t.Fatal(err)
	}
	found, _, err := k.Get(k.Log.DB().Read(), az, &Get{ID: q.ID})
	if err != nil || found.Rows[0].ID != id || found.Rows[0].Session != sessionID {
		t.Fatalf("got %+v, %v", found, err)
	}
	if r := k.run(t, q.ID); r == nil || r.Service != "db" {
		t.Errorf("executed %+v", r)
	}
	if _, err := k.Delete(ctx, az, &Delete{ID: q.ID}); err != nil || k.run(t, id) != nil {
		t.Errorf("the query was not deleted: %v", err)
	}
}
