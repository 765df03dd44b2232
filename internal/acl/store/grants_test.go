package store

import (
	"reflect"
	"testing"
)

func TestDuplicateServiceIdentitiesAreMerged(t *testing.T) {
	for _, c := range []struct{ input, want []ServiceIdentity }{
		{nil, nil},
		{[]ServiceIdentity{}, nil},
		{[]ServiceIdentity{{"b", []string{"y", "x"}}, {"a", nil}}, []ServiceIdentity{{"a", nil}, {"b", []string{"y", "x"}}}},
		{[]ServiceIdentity{{"b", []string{"y", "x"}}, {"a", nil}, {"b", []string{"z", "x"}}}, []ServiceIdentity{{"a", nil}, {"b", []string{"x", "y", "z"}}}},
		{[]ServiceIdentity{{"a", []string{"x"}}, {"a", nil}, {"a", []string{"y"}}}, []ServiceIdentity{{"a", nil}}},
	} {
		g := Grants{ServiceIdentities: c.input}
		if err := normalizeServiceIdentities(&g, "token"); err != nil || !reflect.DeepEqual(g.ServiceIdentities, c.want) {
			t.Errorf("%v: got %v, %v, want %v", c.input, g.ServiceIdentities, err, c.want)
		}
	}
}
