//go:build linux

package main

import (
	"fmt"
	"strings"
)

// configEntries measures requests about one intention or entry beside many others. It sends one request at a time.
func configEntries(bin string, o options, r *report) error {
	for _, services := range []int{500, 5000} {
		if err := measureEntries(bin, o, r, services); err != nil {
			return err
		}
	}
	return nil
}

func measureEntries(bin string, o options, r *report, services int) error {
	a, err := single(bin, o)
	if err != nil {
		return err
	}
	defer a.stop()
	if err := loadEntries(a, services); err != nil {
		return err
	}
	// Each request differs from the others, so that no cached result answers it.
	for _, row := range []struct {
		name    string
		request func(b []byte, _, i int) []byte
	}{
		{"intentions/check", func(b []byte, _, i int) []byte {
			return get(b, fmt.Sprintf("/v1/connect/intentions/check?destination=db&source=caller%d", i))
		}},
		{"intentions/match by source", func(b []byte, _, i int) []byte {
			return get(b, fmt.Sprintf("/v1/connect/intentions/match?by=source&name=caller%d", i))
		}},
		{"change proxy-defaults", func(b []byte, _, i int) []byte {
			return put(b, "/v1/config", fmt.Appendf(nil, `{"Kind": "proxy-defaults", "Name": "global", "Config": {"protocol": "http", "n": %d}}`, i))
		}},
	} {
		err := measure(r, "entries", fmt.Sprint(row.name, " beside ", services), []*agent{a}, func() (stat, error) {
			return httpLoad(a.http, 1, o.dur, row.request)
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// loadEntries gives each service its defaults and three intentions, and every tenth a resolver. The intentions of db allow all
// services, and deny any other source.
func loadEntries(a *agent, services int) error {
	err := parallel(services, func(i int) error {
		entries := []string{
			fmt.Sprintf(`{"Kind": "service-defaults", "Name": "app%d", "Protocol": "http"}`, i),
			fmt.Sprintf(`{"Kind": "service-intentions", "Name": "app%d", "Sources": [%s]}`, i, allowedSources(i+1, 3)),
		}
		if i%10 == 0 {
			entries = append(entries, fmt.Sprintf(`{"Kind": "service-resolver", "Name": "app%d", "ConnectTimeout": "3s"}`, i))
		}
		for _, entry := range entries {
			if err := a.put("/v1/config", entry); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return err
	}
	const db = `{"Kind": "service-intentions", "Name": "db", "Sources": [%s, {"Name": "*", "Action": "deny"}]}`
	return a.put("/v1/config", fmt.Sprintf(db, allowedSources(0, services)))
}

// allowedSources returns the JSON of n sources, without the brackets of their list.
func allowedSources(first, n int) string {
	sources := make([]string, n)
	for i := range sources {
		sources[i] = fmt.Sprintf(`{"Name": "app%d", "Action": "allow"}`, first+i)
	}
	return strings.Join(sources, ",")
}
