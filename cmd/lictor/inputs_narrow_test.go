package main

import (
	"encoding/json"
	"fmt"
	"regexp"
	"strings"
	"testing"

	"lictor/cmd/lictor/cli"
)

// updateListFlags lists the repeatable flags of the commands that change a stored object.
func updateListFlags() (members []string) {
	isUpdate := regexp.MustCompile(` (update|set|set-config)$`)
	for _, row := range commands() {
		if row.New == nil || !isUpdate.MatchString(row.Name) {
			continue
		}
		own, _ := cli.SplitFlags(row.Flags())
		for _, f := range own {
			switch f.Value.(type) {
			case *cli.List, cli.Pairs:
				members = append(members, row.Name+" -"+f.Name)
			}
		}
	}
	return members
}

// A narrowing has the flags that create an object with a wide and a narrow grant, and those of the update that keeps only the latter.
type narrowing struct{ create, update string }

func narrowings() map[string][]narrowing {
	identities := func(flag string) []narrowing {
		return []narrowing{{"-service-identity=shop", flag + "=shop:narrow"}, {"-service-identity=shop:wide,narrow", flag + "=shop:narrow"}}
	}
	const policies, roles = "-policy-name=wide -policy-name=narrow", "-role-name=wide -role-name=narrow"
	return map[string][]narrowing{
		"acl policy update -valid-datacenter":       {{"-valid-datacenter=wide -valid-datacenter=narrow", "-valid-datacenter=narrow"}},
		"acl role update -service-identity":         identities("-service-identity"),
		"acl token update -service-identity":        append(identities("-service-identity"), identities("-merge-service-identities -service-identity")...),
		"acl token update -append-service-identity": identities("-append-service-identity"),
		"acl token update -node-identity":           {{"-node-identity=n:wide -node-identity=n:narrow", "-node-identity=n:narrow"}},
		"acl token update -policy-name":             {{policies, "-policy-name=narrow"}},
		"acl token update -policy-id":               {{policies, "-policy-id=POLICY"}},
		"acl token update -role-name":               {{roles, "-role-name=narrow"}},
		"acl token update -role-id":                 {{roles, "-role-id=ROLE"}},
		"acl role update -var":                      {{"-templated-policy=builtin/node -var=name:wide", "-replace-templated-policy=builtin/node -var=name:narrow"}},
		"acl token update -var":                     {{"-templated-policy=builtin/node -var=name:wide", "-replace-templated-policy=builtin/node -var=name:narrow"}},
	}
}

func TestEveryListFlagOfAnUpdateHasARow(t *testing.T) {
	requireRows(t, updateListFlags(), narrowings(), map[string][]string{
		"the flag adds a link or a node identity, which has no narrower form": {
			"acl role update -policy-id", "acl role update -policy-name", "acl role update -node-identity", "acl token update -append-policy-id",
			"acl token update -append-policy-name", "acl token update -append-role-id", "acl token update -append-role-name", "acl token update -append-node-identity",
		},
		"a template has one variable": {"acl binding-rule update -bind-vars"},
	})
}

// createACLObject runs a create command, and returns the ID of the object.
func (a *targetAgent) createACLObject(kind, flags string) string {
	a.t.Helper()
	var object struct{ ID, AccessorID string }
	out := a.mustRun("acl " + kind + " create -format=json " + flags)
	if err := json.NewDecoder(strings.NewReader(out[max(0, strings.Index(out, "{")):])).Decode(&object); err != nil {
		a.t.Fatalf("%v: %s", err, out)
	}
	return object.ID + object.AccessorID
}

func TestUpdateWithANarrowerValueNarrows(t *testing.T) {
	a := newTargetAgent(t)
	a.createACLObject("policy", "-name=wide")
	a.createACLObject("role", "-name=wide -policy-name=wide")
	ids := strings.NewReplacer("POLICY", a.createACLObject("policy", "-name=narrow"), "ROLE", a.createACLObject("role", "-name=narrow -policy-name=narrow"))
	objects := 0
	for name, cases := range narrowings() {
		kind := strings.Fields(name)[1]
		for _, c := range cases {
			objects++
			create, idFlag := fmt.Sprintf("-name=object%d %s", objects, c.create), " -id="
			if kind == "token" {
				create, idFlag = c.create, " -accessor-id="
			}
			object := idFlag + a.createACLObject(kind, create) + " "
			a.mustRun("acl " + kind + " update" + object + ids.Replace(c.update))
			if out := a.mustRun("acl " + kind + " read" + object); strings.Contains(out, "wide") || !strings.Contains(out, "narrow") {
				t.Errorf("%s, then %s:\n%s", c.create, c.update, out)
			}
		}
	}

	object := " -id=" + a.createACLObject("role", "-name=two -service-identity=shop -service-identity=cart:dc3")
	a.mustRun("acl role update" + object + " -service-identity=shop:dc1 -service-identity=shop:dc2")
	if out := a.mustRun("acl role read" + object); !strings.Contains(out, "dc1, dc2") || !strings.Contains(out, "dc3") {
		t.Errorf("the update lost one of its own datacenters, or another service:\n%s", out)
	}
}
