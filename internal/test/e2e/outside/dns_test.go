//go:build e2e && linux

package outside

import (
	"fmt"
	"net"
	"strings"
	"syscall"
	"time"

	"github.com/miekg/dns"

	"lictor/internal/test/kit/testport"
)

// answer gives every name the address 127.0.0.1.
func answer(query *dns.Msg) *dns.Msg {
	r := new(dns.Msg).SetReply(query)
	r.RecursionAvailable = true
	if q := query.Question[0]; q.Qtype == dns.TypeA {
		r.Answer = []dns.RR{&dns.A{Hdr: dns.RR_Header{Name: q.Name, Rrtype: dns.TypeA, Class: dns.ClassINET}, A: net.IPv4(127, 0, 0, 1)}}
	}
	return r
}

// nameServer serves DNS over UDP, and returns addr.
func (h *host) nameServer(f fault, addr string) string {
	h.datagrams(f, "udp", addr, func(packet []byte) []byte {
		var query dns.Msg
		if query.Unpack(packet) != nil || len(query.Question) == 0 {
			return nil
		}
		response, _ := answer(&query).Pack()
		return response
	})
	return addr
}

func tcpRecursor(h *host, f fault) work {
	h.agent.Set(object{"recursors": []string{h.target(f, false, func(l net.Listener) {
		_ = dns.ActivateAndServe(l, nil, dns.HandlerFunc(func(w dns.ResponseWriter, query *dns.Msg) { _ = w.WriteMsg(answer(query)) }))
	})}})
	return work{try: func() error { return h.resolve("tcp", remoteName+".") }}
}

func udpRecursor(h *host, f fault) work {
	h.agent.Set(object{"recursors": []string{h.nameServer(f, testport.Addr(h.t))}})
	return work{try: func() error { return h.resolve("udp", remoteName+".") }}
}

// firstRecursor returns work that sends more queries than the agent can serve if each waits for the first recursor.
func firstRecursor(h *host, f fault) work {
	h.agent.Set(object{"recursors": []string{h.nameServer(f, testport.Addr(h.t)), h.nameServer("", testport.Addr(h.t))}})
	const queries, interval = 2000, 2 * time.Millisecond
	return work{try: func() error {
		c, err := dns.Dial("udp", h.agent.Addr("dns"))
		if err != nil {
			return err
		}
		defer c.Close()
		start := time.Now()
		go func() { // ends at the latest when c is closed
			for i := range queries {
				time.Sleep(time.Until(start.Add(time.Duration(i) * interval)))
				if (&dns.Conn{Conn: c.Conn}).WriteMsg(new(dns.Msg).SetQuestion(remoteName+".", dns.TypeA)) != nil {
					return
				}
			}
		}()
		_ = c.SetReadDeadline(start.Add(queries*interval + deliveryWait))
		for answered := 0; answered < queries*9/10; {
			r, err := c.ReadMsg()
			if err != nil {
				return fmt.Errorf("%d of %d queries got an address: %w", answered, queries, err)
			}
			answered += len(r.Answer)
		}
		return nil
	}}
}

// useNameServers replaces /etc/resolv.conf in the row's mount namespace, with one name server for each fault.
func (h *host) useNameServers(faults ...fault) {
	conf := ""
	for i, f := range faults {
		ip := fmt.Sprint("127.0.0.", 201+i)
		h.nameServer(f, ip+":53")
		conf += "nameserver " + ip + "\n"
	}
	h.must(syscall.Mount(h.write("resolv.conf", conf), "/etc/resolv.conf", "", syscall.MS_BIND, ""))
}

// byName replaces the IP address of a mock with a name that needs a lookup.
func byName(addr string) string { return strings.Replace(addr, "127.0.0.1", remoteName+".", 1) }

func onlyNameServer(h *host, f fault) work {
	h.useNameServers(f)
	return agentCheck(h, object{"HTTP": byName(h.web("", "http", healthy))})
}

// firstNameServer returns work that needs a new lookup, because the statsite collector closes each connection at its first data.
func firstNameServer(h *host, f fault) work {
	h.useNameServers(f, "")
	var received counter
	addr := h.target("", false, serveEach(func(c net.Conn) {
		defer c.Close()
		n, _ := c.Read(make([]byte, 1))
		received.Add(int64(n))
	}))
	h.agent.Set(object{"telemetry": object{"statsite_address": byName(addr)}})
	return advances(received.Load, 2*metricsWait, h.noise)
}
