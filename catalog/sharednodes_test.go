package catalog

import "testing"

func TestDecodedRowsShareEqualNodes(t *testing.T) {
	query := new(Service).ServiceHealth()
	empty := query.Empty()
	receive := func(service, rack string) *Node {
		entry := &Entry{Node: &Node{Node: "n", Meta: map[string]string{"rack": rack}}, Service: &Instance{ID: service, Service: service}}
		patch, err := query.Rows(Listing[*Entry]{Rows: []*Entry{entry}}).Snapshot(nil)
		if err != nil {
			t.Fatal(err)
		}
		rows, err := empty.Apply(patch)
		if err != nil {
			t.Fatal(err)
		}
		return query.Result(rows, false).Rows[0].Node
	}
	web, db, moved := receive("web", "a"), receive("db", "a"), receive("db", "b")
	if web != db {
		t.Error("equal nodes are separate copies")
	}
	if web.Meta["rack"] != "a" || moved.Meta["rack"] != "b" {
		t.Errorf("different nodes have the metadata %v and %v", web.Meta, moved.Meta)
	}
}
