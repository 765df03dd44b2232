package preflight

import "strings"

func largeDeleteCases() []noteCase {
	keys := func(n int) fixture { return fixture{"/v1/kv/": "[" + strings.Repeat(`"a",`, n-1) + `"a"]`} }
	history := func(usage string) fixture {
		return fixture{"/v1/kv-history/settings": `[{"Prefix":"a","Usage":` + usage + `}]`}
	}
	return []noteCase{
		manual(keys(250_001)),
		clean(keys(20_001)),
		manual(keys(20_001).with(history(`{}`))),
		clean(keys(20_000).with(history(`{"Bytes":16000000}`))),
		manual(history(`{"Bytes":16000000,"HeldBytes":17000000}`)),
	}
}
