package discoverychain

import (
	"slices"
	"strings"
	"testing"

	"lictor/catalog"
	"lictor/internal/acl"
	"lictor/internal/mesh/ca"
	"lictor/internal/mesh/configentry"
	"lictor/internal/state"
)

// A secondary datacenter changes its trust domain when it adopts the primary's CA.
func TestIndexFollowsTrustDomain(t *testing.T) {
	db, err := state.Open(slices.Concat(configentry.Tables(), catalog.Tables(), ca.Tables())...)
	if err != nil {
		t.Fatal(err)
	}
	var last uint64
	for i, id := range []string{"own", "primary"} {
		tx := db.Write(uint64(10 + i))
		ca.AuthorityTable.Insert(tx, &ca.Authority{ClusterID: id})
		tx.Commit()
		chain, index, err := Service{Datacenter: "dc1"}.Get(db.Read(), acl.AllowAll(), &Request{Service: "web"})
		if err != nil || !strings.Contains(chain.Text, id+".consul") || index <= last {
			t.Errorf("trust domain %s: index %d after %d, %s, %v", id, index, last, chain.Text, err)
		}
		last = index
	}
}
