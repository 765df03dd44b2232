package main

import (
	"encoding/json"
	"fmt"
	"net"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/miekg/dns"
)

func (r *run) prepareDNS(s *Step) func() *result {
	a := r.agent(s)
	q := *s.DNS
	q.Name = r.expand(q.Name)
	return func() *result {
		m := new(dns.Msg)
		t, ok := dns.StringToType[q.Type]
		if !ok {
			return &result{err: fmt.Errorf("type %s", q.Type)}
		}
		m.SetQuestion(dns.Fqdn(q.Name), t)
		m.RecursionDesired = !q.NoRD
		if q.Class != "" {
			m.Question[0].Qclass = dns.StringToClass[q.Class]
		}
		if q.EDNS > 0 || q.ECS != "" {
			size := q.EDNS
			if size == 0 {
				size = 1232
			}
			m.SetEdns0(uint16(size), false)
			if q.ECS != "" {
				if _, ipn, err := net.ParseCIDR(q.ECS); err == nil {
					ones, bits := ipn.Mask.Size()
					fam := uint16(1)
					if bits == 128 {
						fam = 2
					}
					o := m.IsEdns0()
					o.Option = append(o.Option, &dns.EDNS0_SUBNET{Code: dns.EDNS0SUBNET, Family: fam, SourceNetmask: uint8(ones), Address: ipn.IP})
				}
			}
		}
		c := &dns.Client{Net: "udp", Timeout: 5 * time.Second}
		if q.TCP {
			c.Net = "tcp"
		}
		if q.EDNS == 0 {
			c.UDPSize = 65535
		}
		begin := time.Now()
		in, _, err := c.Exchange(m, a.dns())
		if in == nil {
			return &result{err: err}
		}
		wire := in.Len()
		v := map[string]any{"rcode": dns.RcodeToString[in.Rcode]}
		var fl []any
		for _, f := range []struct {
			n string
			b bool
		}{{"aa", in.Authoritative}, {"tc", in.Truncated}, {"rd", in.RecursionDesired}, {"ra", in.RecursionAvailable}, {"ad", in.AuthenticatedData}, {"cd", in.CheckingDisabled}} {
			if f.b {
				fl = append(fl, f.n)
			}
		}
		v["flags"] = fl
		for name, rrs := range map[string][]dns.RR{"answer": in.Answer, "ns": in.Ns, "extra": in.Extra} {
			if q.Count {
				n := map[string]int{}
				for _, rr := range rrs {
					n[dns.TypeToString[rr.Header().Rrtype]]++
				}
				raw, _ := json.Marshal(n)
				v[name], _ = decodeJSON(raw)
				continue
			}
			l := []any{}
			for _, rr := range rrs {
				l = append(l, rrText(rr))
			}
			if len(l) > 0 {
				v[name] = l
			}
		}
		out := &result{kind: "dns", json: v, isJSON: true, elapsed: time.Since(begin), raw: []byte(in.String()), header: map[string]string{"size": strconv.Itoa(wire)}}
		out.rcode, out.records = dns.RcodeToString[in.Rcode], recordsByType(in)
		return out
	}
}

// recordsByType returns the last record of each section and type, under keys such as "answer.SRV".
func recordsByType(m *dns.Msg) map[string]any {
	records := map[string]any{}
	for section, rrs := range map[string][]dns.RR{"answer": m.Answer, "ns": m.Ns, "extra": m.Extra} {
		for _, rr := range rrs {
			records[section+"."+dns.TypeToString[rr.Header().Rrtype]] = rrText(rr)
		}
	}
	return records
}

var soaRE = regexp.MustCompile(`^(.*\tSOA\t\S+ \S+) \d+ (.*)$`)

func rrText(rr dns.RR) string {
	if o, ok := rr.(*dns.OPT); ok {
		s := fmt.Sprintf("OPT version %d size %d", o.Version(), o.UDPSize())
		for _, e := range o.Option {
			if sub, ok := e.(*dns.EDNS0_SUBNET); ok {
				s += fmt.Sprintf(" subnet %s/%d/%d", sub.Address, sub.SourceNetmask, sub.SourceScope)
			} else {
				s += fmt.Sprintf(" option %d", e.Option())
			}
		}
		return s
	}
	t := rr.String()
	if m := soaRE.FindStringSubmatch(t); m != nil {
		t = m[1] + " <serial> " + m[2]
	}
	return strings.ReplaceAll(t, "\t", " ")
}
