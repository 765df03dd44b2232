package initialize

import (
	"context"
	"fmt"
	"net/url"
)

// serialFormat is the description of a policy without rules, which holds the highest serial that the cluster has seen.
// A restore takes that number back, and the deletion of a token does not. That tells a lost token from a revoked one.
const serialFormat = "Token serial %d. lictor init tokens uses it to detect a snapshot restore"

func (records tokenRecords) lastSerial() int {
	last := 0
	for _, r := range records {
		last = max(last, r.Serial)
	}
	return last
}

// syncSerial marks the tokens that are newer than a restored snapshot as not yet created, and then raises the cluster's serial.
// Without the policy, every missing token counts as revoked.
func (t *tokensCommand) syncSerial(ctx context.Context, records tokenRecords) error {
	policies, err := t.api.Policies(ctx, url.Values{"consistent": {""}})
	if err != nil {
		return err
	}
	name, path := "lictor-init-serial-"+t.cluster.Datacenter, "/v1/acl/policy"
	for _, policy := range policies {
		if policy.Name != name {
			continue
		}
		var seen int
		if n, _ := fmt.Sscanf(policy.Description, serialFormat, &seen); n == 0 || seen >= records.lastSerial() {
			return nil
		}
		for _, r := range records {
			r.Created = r.Created && (r.Serial <= seen || t.existing[r.AccessorID])
		}
		path += "/" + policy.ID
	}
	if err := t.cluster.saveTokens(records); err != nil {
		return err
	}
	return t.api.Put(ctx, path, nil, map[string]string{"Name": name, "Description": fmt.Sprintf(serialFormat, records.lastSerial())})
}
