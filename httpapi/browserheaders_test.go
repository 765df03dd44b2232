package httpapi

import (
	"bufio"
	"net/http"
	"strings"
	"testing"
)

// Each row has the headers of a read over plain HTTP, separated by bars.
func TestOnlyBrowsersAreRefusedAtAForeignHostName(t *testing.T) {
	const firefox = "Accept: */* | Accept-Encoding: gzip, deflate | Connection: keep-alive | Priority: u=4"
	const chrome = "User-Agent: Mozilla/5.0 (X11; Linux x86_64) AppleWebKit/537.36 (KHTML, like Gecko) Chrome/126.0.0.0 Safari/537.36"
	browsers := map[string]string{
		"Firefox":                        firefox + " | Accept-Language: en-US,en;q=0.9 | User-Agent: Mozilla/5.0 (X11; rv:153.0) Gecko/20100101 Firefox/153.0",
		"Firefox with a page's name":     firefox + " | Accept-Language: en-US,en;q=0.9 | User-Agent: app",
		"Firefox that imitates Deno":     firefox + " | Accept-Language: * | User-Agent: Deno/2.8.0",
		"Firefox with an empty language": firefox + " | Accept-Language: | User-Agent: curl/8.5.0",
		"Chrome":                         chrome + " | Accept: */* | Accept-Language: en-US,en;q=0.9 | Connection: keep-alive",
		"Chrome behind a proxy":          chrome + " | Accept: */* | Accept-Language: en-US,en;q=0.9 | Connection: close",
	}
	programs := map[string]string{
		"curl":            "User-Agent: curl/8.5.0 | Accept: */*",
		"Go":              "User-Agent: Go-http-client/1.1 | Accept-Encoding: gzip",
		"Python requests": "User-Agent: python-requests/2.32 | Accept: */* | Accept-Encoding: gzip, deflate | Connection: keep-alive",
		"Deno":            "User-Agent: Deno/2.8.0 | Accept: */* | Accept-Language: * | Accept-Encoding: gzip,br",
		"Node's fetch":    "User-Agent: node | Accept: */* | Accept-Language: * | Sec-Fetch-Mode: cors | Connection: keep-alive",
		"Java":            "User-Agent: Java/17.0.9 | Accept: text/html, image/gif, image/jpeg, */*; q=0.2 | Connection: keep-alive",
		"PowerShell":      "User-Agent: Mozilla/5.0 (Windows NT; Windows NT 10.0; en-US) WindowsPowerShell/5.1.20348.1 | Connection: Keep-Alive",
	}
	check := func(host, headers string) error {
		text := "GET /v1/kv/db HTTP/1.1\r\nHost: " + host + "\r\n" + strings.ReplaceAll(headers, " | ", "\r\n") + "\r\n\r\n"
		r, err := http.ReadRequest(bufio.NewReader(strings.NewReader(text)))
		if err != nil {
			t.Fatal(err)
		}
		return new(Server).checkBrowser(r)
	}
	for name, headers := range browsers {
		if check("page.test:8500", headers) == nil {
			t.Errorf("%s passes at a foreign name", name)
		}
		if err := check("localhost:8500", headers); err != nil {
			t.Errorf("%s at localhost: %v", name, err)
		}
	}
	for name, headers := range programs {
		if err := check("consul.example.com", headers); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}
