package apply

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"lictor/internal/mesh/configentry"
)

// loadEntries loads a folder with one entry for each text, which has the form "KIND NAME HCL".
func loadEntries(t *testing.T, texts []string) *folder {
	files := map[string]string{}
	for i, text := range texts {
		parts := strings.SplitN(text+" ", " ", 3)
		files[fmt.Sprintf("config/%d.hcl", i)] = fmt.Sprintf("Kind = %q\nName = %q\n%s", parts[0], parts[1], parts[2])
	}
	return mustLoad(t, files)
}

func TestEntryOrder(t *testing.T) {
	const (
		webHTTP, apiHTTP = `service-defaults web Protocol = "http"`, `service-defaults api Protocol = "http"`
		webTCP, apiTCP   = `service-defaults web Protocol = "tcp"`, `service-defaults api Protocol = "tcp"`
		subset1, subset2 = `service-resolver web Subsets { v1 {} }`, `service-resolver web Subsets { v2 {} }`
		bothSubsets      = `service-resolver web Subsets { v1 {} v2 {} }`
		toV1             = `service-splitter web Splits = [{ Weight = 100, ServiceSubset = "v1" }]`
		toV2             = `service-splitter web Splits = [{ Weight = 100, ServiceSubset = "v2" }]`
		byPath           = `service-intentions web Sources = [{ Name = "a", Permissions = [{ Action = "deny", HTTP { PathPrefix = "/" } }] }]`
		denyAll          = `service-intentions * Sources = [{ Name = "*", Action = "deny" }]`
	)
	for name, c := range map[string]struct {
		before, after []string
		want          string
	}{
		"a new subset":                           {[]string{webHTTP, subset1, toV1}, []string{webHTTP, bothSubsets, toV2}, "update resolver/web, update splitter/web"},
		"a removed subset":                       {[]string{webHTTP, bothSubsets, toV1}, []string{webHTTP, subset2, toV2}, "update splitter/web, update resolver/web"},
		"a protocol waits for deletions":         {[]string{webHTTP, subset1, toV1}, []string{webTCP}, "delete splitter/web, delete resolver/web, update defaults/web"},
		"a deny outlasts its replacement's wait": {[]string{denyAll}, []string{byPath, webHTTP}, "create defaults/web, create intentions/web, delete intentions/*"},
		"deletions first": {
			[]string{webHTTP, apiHTTP, "service-router web", "service-router api"},
			[]string{webTCP, apiTCP, `service-resolver web Failover "*" { Service = "api" }`},
			"delete router/api, delete router/web, update defaults/api, update defaults/web, create resolver/web"},
		"no order": {[]string{denyAll}, []string{byPath}, `0.hcl: cannot create it: service "web" has protocol "tcp"`},
	} {
		before, after := loadEntries(t, c.before), loadEntries(t, c.after)
		stored := &storedEntries{byID: map[string]*configentry.Entry{}}
		for id, file := range before.entries {
			stored.byID[id] = file.entry
		}
		var changes []*change
		for _, id := range before.inventory().union(after.inventory()).Config {
			next, err := stored.change(id, after.entries[id])
			if err != nil {
				t.Fatal(err)
			}
			changes = append(changes, next)
		}
		ordered, err := orderEntries(t.Context(), stored, slices.DeleteFunc(changes, func(c *change) bool { return c == nil }))
		var steps []string
		for _, step := range ordered {
			steps = append(steps, step.Action+" "+strings.TrimPrefix(step.Name, "service-"))
		}
		if got := strings.Join(steps, ", "); (err == nil && got != c.want) || (err != nil && !strings.Contains(err.Error(), c.want)) {
			t.Errorf("%s: got %s, %v", name, got, err)
		}
	}
}

func TestPrivateKeysHaveNoDiff(t *testing.T) {
	e, err := configentry.NewEntry(configentry.InlineCertificate, "edge", &configentry.Certificate{PrivateKey: "secret"})
	if err != nil {
		t.Fatal(err)
	}
	stored := &storedEntries{byID: map[string]*configentry.Entry{entryID(e): e}}
	if c, err := stored.change(entryID(e), nil); err != nil || c.Action != actionDelete || c.Diff != "" {
		t.Errorf("got %+v, %v", c, err)
	}
}
