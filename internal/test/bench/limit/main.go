//go:build linux

// Limit is a stand-in for an agent that does nothing but the unavoidable: it
// parses the request with the same libraries, makes a write durable with one
// fdatasync for each batch, and answers with fixed bytes. Measured with the
// same tool as an agent, it is the practical ceiling on the machine.
package main

import (
	"bytes"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/miekg/dns"
)

var config struct {
	DataDir string `json:"data_dir"`
	Ports   struct{ HTTP, DNS int }
}

type write struct {
	data []byte
	done chan error
}

func main() {
	file := flag.String("config-file", "", "")
	flag.CommandLine.Parse(os.Args[2:])
	b, err := os.ReadFile(*file)
	if err != nil {
		log.Fatal(err)
	}
	if err := json.Unmarshal(b, &config); err != nil {
		log.Fatal(err)
	}
	os.MkdirAll(config.DataDir, 0o700)
	f, err := os.Create(filepath.Join(config.DataDir, "log"))
	if err != nil {
		log.Fatal(err)
	}
	writes := make(chan write, 4096)
	go func() {
		var batch []write
		var buf []byte
		for w := range writes {
			batch, buf = append(batch[:0], w), append(buf[:0], w.data...)
			for len(writes) > 0 {
				w := <-writes
				batch, buf = append(batch, w), append(buf, w.data...)
			}
			_, err := f.Write(buf)
			if err == nil {
				err = syscall.Fdatasync(int(f.Fd()))
			}
			for _, w := range batch {
				w.done <- err
			}
		}
	}()

	instance := func(i int) string {
		return fmt.Sprintf(`{"Node":{"ID":"","Node":"web-node-%d","Address":"10.1.0.%d","Datacenter":"dc1","TaggedAddresses":null,"Meta":null,"CreateIndex":21,"ModifyIndex":21},"Service":{"ID":"web-%d","Service":"web","Tags":["v1","primary"],"Address":"","Meta":{"version":"1.2.3","zone":"a"},"Port":%d,"Weights":{"Passing":1,"Warning":1},"EnableTagOverride":false,"Proxy":{"Mode":"","MeshGateway":{},"Expose":{}},"Connect":{},"PeerName":"","CreateIndex":21,"ModifyIndex":21},"Checks":[{"Node":"web-node-%d","CheckID":"service:web-%d","Name":"alive","Status":"passing","Notes":"","Output":"HTTP GET: 200 OK","ServiceID":"web-%d","ServiceName":"web","ServiceTags":["v1","primary"],"Type":"","Interval":"","Timeout":"","ExposedPort":0,"Definition":{},"CreateIndex":21,"ModifyIndex":21}]}`, i, i, i, 8000+i, i, i, i)
	}
	var hundred []string
	for i := range 100 {
		hundred = append(hundred, instance(i))
	}
	health := []byte("[" + strings.Join(hundred, ",") + "]")
	var svc bytes.Buffer
	svc.WriteByte('{')
	for i := range 2000 {
		if i > 0 {
			svc.WriteByte(',')
		}
		fmt.Fprintf(&svc, `"svc-%d":["a","b"]`, i)
	}
	svc.WriteByte('}')
	kv := []byte(`[{"LockIndex":0,"Key":"bench/key","Flags":0,"Value":"` + strings.Repeat("dnZ2", 43) + `","CreateIndex":21,"ModifyIndex":21}]`)

	answer := func(b []byte) http.HandlerFunc {
		return func(w http.ResponseWriter, r *http.Request) {
			h := w.Header()
			h["Content-Type"] = []string{"application/json"}
			h["X-Consul-Index"] = []string{"21"}
			h["X-Consul-Knownleader"] = []string{"true"}
			h["X-Consul-Lastcontact"] = []string{"0"}
			w.Write(b)
		}
	}
	mux := http.NewServeMux()
	mux.HandleFunc("GET /v1/kv/", answer(kv))
	mux.HandleFunc("GET /v1/health/", answer(health))
	mux.HandleFunc("GET /v1/catalog/services", answer(svc.Bytes()))
	mux.HandleFunc("PUT /v1/", func(w http.ResponseWriter, r *http.Request) {
		b, err := io.ReadAll(r.Body)
		if err != nil {
			return
		}
		d := write{append([]byte(r.URL.Path), b...), make(chan error, 1)}
		writes <- d
		if err := <-d.done; err != nil {
			http.Error(w, err.Error(), 500)
			return
		}
		w.Header()["Content-Type"] = []string{"application/json"}
		io.WriteString(w, "true")
	})

	dns.HandleFunc(".", func(w dns.ResponseWriter, r *dns.Msg) {
		m := new(dns.Msg)
		m.SetReply(r)
		m.Authoritative = true
		q := r.Question[0]
		for i := range 5 {
			h := dns.RR_Header{Name: q.Name, Rrtype: q.Qtype, Class: dns.ClassINET}
			a := &dns.A{Hdr: h, A: net.IPv4(10, 1, 0, byte(i+1))}
			if q.Qtype == dns.TypeSRV {
				t := fmt.Sprintf("web-node-%d.node.dc1.consul.", i)
				m.Answer = append(m.Answer, &dns.SRV{Hdr: h, Priority: 1, Weight: 1, Port: uint16(8000 + i), Target: t})
				a.Hdr.Name, a.Hdr.Rrtype = t, dns.TypeA
				m.Extra = append(m.Extra, a)
			} else {
				m.Answer = append(m.Answer, a)
			}
		}
		w.WriteMsg(m)
	})
	go func() {
		log.Fatal(dns.ListenAndServe(fmt.Sprintf("127.0.0.1:%d", config.Ports.DNS), "udp", nil))
	}()
	log.Fatal(http.ListenAndServe(fmt.Sprintf("127.0.0.1:%d", config.Ports.HTTP), mux))
}
