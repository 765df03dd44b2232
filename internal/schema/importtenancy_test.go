package schema

import (
	"strings"
	"testing"

	"lictor/catalog"
	aclstore "lictor/internal/acl/store"
	"lictor/internal/mesh/configentry"
	"lictor/internal/snapshot/consulsnap"
	"lictor/kv"
)

func TestImportSkipsOtherNamespacesAndPartitions(t *testing.T) {
	source := func(name, namespace string) savedFields {
		return savedFields{"Name": name, "Namespace": namespace, "Action": "allow"}
	}
	intentions := func(name string, sources ...any) savedRow {
		return savedRow{consulsnap.ConfigEntry, savedFields{"Kind": "service-intentions", "Name": name, "Sources": sources}}
	}
	tx, warnings := importSaved(t,
		savedRow{consulsnap.KVS, savedFields{"Key": "url", "Value": "own", "Namespace": "default", "Partition": "default"}},
		savedRow{consulsnap.KVS, savedFields{"Key": "url", "Value": "other", "Namespace": "shop"}},
		savedRow{consulsnap.Register, savedFields{"Node": "n"}},
		savedRow{consulsnap.Register, savedFields{"Node": "far", "Partition": "east"}},
		savedRow{consulsnap.Register, savedFields{"Node": "n", "Service": savedFields{"ID": "web", "Service": "web", "Namespace": "shop"}}},
		savedRow{consulsnap.Register, savedFields{"Node": "n", "Check": savedFields{"CheckID": "c", "ServiceID": "web", "Namespace": "shop"}}},
		savedRow{consulsnap.Token, savedFields{"AccessorID": "aaaaaaaa-0000-4000-8000-000000000001", "SecretID": "hidden", "Namespace": "shop"}},
		intentions("db", source("own", "default"), source("other", "shop")),
		intentions("cache", source("other", "shop")))
	if e := kv.Entries.Get(tx, "url"); string(e.Value) != "own" {
		t.Errorf("the key has the value %q", e.Value)
	}
	if catalog.HasNode(tx, "far") || catalog.FindInstance(tx, "n", "web") != nil || aclstore.Tokens.Get(tx, "aaaaaaaa-0000-4000-8000-000000000001") != nil {
		t.Error("a record was moved to the default namespace")
	}
	if e := configentry.Find(tx, configentry.ServiceIntentions, "db"); strings.Contains(e.Text, "other") || !strings.Contains(e.Text, "own") {
		t.Errorf("imported %s", e.Text)
	}
	if e := configentry.Find(tx, configentry.ServiceIntentions, "cache"); e != nil {
		t.Errorf("imported %s", e.Text)
	}
	for _, want := range []string{`namespace "shop"`, `partition "east"`, "service-intentions/db", "service-intentions/cache"} {
		if !strings.Contains(warnings, want) {
			t.Errorf("no warning about %s in %q", want, warnings)
		}
	}
}
