package upgrade

import "testing"

func TestMembersAreListedInReleaseOrder(t *testing.T) {
	r := report{Members: map[string]int{"0.10.0": 1, "0.9.0": 2, "0.8.0": 3, "0.10.1": 4, consul: 5}}
	want := "3 on 0.8.0, 2 on 0.9.0, 1 on 0.10.0, 4 on 0.10.1, 5 on " + consul
	if got := r.describeMembers(); got != want {
		t.Errorf("describeMembers() = %q, want %q", got, want)
	}
}
