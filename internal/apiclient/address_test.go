package apiclient

import "testing"

func TestIPv6AddressWithoutBrackets(t *testing.T) {
	for address, want := range map[string]string{
		"fd00::5:8500":                "http://[fd00::5]:8500/v1/x",
		"https://::1:8501/agent":      "https://[::1]:8501/agent/v1/x",
		"http://1:2:3:4:5:6:7:8:8500": "http://[1:2:3:4:5:6:7:8]:8500/v1/x",
		"fe80::1%eth0:8500":           "http://[fe80::1%25eth0]:8500/v1/x",
		"[fd00::5]:8500":              "http://[fd00::5]:8500/v1/x",
		"[fd00::5:8500]":              "http://[fd00::5:8500]/v1/x",
		"10.0.0.1:8500":               "http://10.0.0.1:8500/v1/x",
		"fd00::5":                     "http://fd00::5/v1/x", // without a port, it stays invalid
		"fd00::5:a":                   "http://fd00::5:a/v1/x",
	} {
		c, err := New(Config{Address: address})
		if err != nil {
			t.Fatal(err)
		}
		if got := c.url(Request{Path: "/v1/x"}); got != want {
			t.Errorf("%s: got %s, want %s", address, got, want)
		}
	}
}
