package checkrule

import "testing"

func TestRedactURL(t *testing.T) {
	for address, want := range map[string]string{
		"":                                    "",
		"http://db:80/a@b?full=1":             "http://db:80/a@b?full=1",
		"http://app:hunter2@db/a@b":           "http://app:xxxxx@db/a@b",
		"http://app:hun@ter2@db":              "http://app:xxxxx@db",
		"http://app:hun/ter2@db/":             "http://app:xxxxx@db/",
		"https://hunter2@db/":                 "https://xxxxx@db/",
		"https://hunter2:@db/":                "https://xxxxx@db/",
		"app:hunter2@db:80/health":            "app:xxxxx@db:80/health",
		"http://db/?a=1&API_Key=hunter2&b=2":  "http://db/?a=1&API_Key=xxxxx&b=2",
		"http://db/?token=a&X-Signature=b#id": "http://db/?token=xxxxx&X-Signature=xxxxx#id",
	} {
		if got := RedactURL(address); got != want {
			t.Errorf("%s: got %s, want %s", address, got, want)
		}
	}
}
