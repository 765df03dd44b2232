package ca_test

import (
	"testing"
	"time"

	"lictor/internal/mesh/ca"
)

func TestRootOfUnusualConfig(t *testing.T) {
	const year = 8760 * time.Hour
	for _, c := range []struct {
		config   object
		warns    bool
		lifetime time.Duration
	}{
		{object{"root_cert_ttl": "8760h"}, false, year},
		{object{"intermediate_cert_ttl": "87600h"}, false, 10 * year},
		{object{"root_cert_ttl": "720h"}, true, 10 * year},
		{object{"leaf_cert_ttl": "3d", "private_key": ""}, true, 10 * year},
		{object{"root_cert": "bad"}, true, 0},
	} {
		d, now := newDatacenter(t, ""), time.Now()
		b, err := ca.ParseConfigured("", c.config)
		noError(t, b.Ensure(t.Context(), d.ca.Log, now))
		var lifetime time.Duration
		for root := range ca.RootTable.All(d.ca.Log.DB().Read()) {
			lifetime = root.NotAfter.Sub(now).Round(time.Hour)
		}
		if (err != nil) != c.warns || lifetime != c.lifetime {
			t.Errorf("%v: root lifetime %s, error %v", c.config, lifetime, err)
		}
	}
}
