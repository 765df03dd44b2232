package main

import (
	"bytes"
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"sort"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/miekg/dns"
)

// result is the raw outcome of one step.
type result struct {
	err     error
	status  int
	header  map[string]string // keys in lower case
	headers map[string]string // selected, canonical
	raw     []byte
	json    any
	isJSON  bool
	elapsed time.Duration
	kind    string // http, dns, cli
}

type run struct {
	sc     *Scenario
	dir    string
	agents map[string]*Agent
	vars   map[string]string
	bg     map[string]chan *result
	closed []int
	out    strings.Builder
}

func runScenario(sc *Scenario) (o *outcome) {
	o = &outcome{sc: sc}
	begin := time.Now()
	r := &run{sc: sc, agents: map[string]*Agent{}, vars: map[string]string{}, bg: map[string]chan *result{}}
	defer func() {
		o.took = time.Since(begin)
		if o.log == "" {
			o.log = r.out.String()
		}
	}()
	var err error
	r.dir, err = os.MkdirTemp("", "conf")
	if err == nil {
		r.dir, err = filepath.EvalSymlinks(r.dir)
	}
	if err != nil {
		o.fail, o.log = len(sc.Steps), err.Error()+"\n"
		return o
	}
	defer func() {
		for _, a := range r.agents {
			if a.external == "" {
				a.stop(syscall.SIGKILL)
				liveMu.Lock()
				delete(live, a)
				liveMu.Unlock()
			}
		}
		if *keepFlag {
			fmt.Fprintf(&r.out, "  kept %s\n", r.dir)
		} else {
			os.RemoveAll(r.dir)
		}
	}()
	if err := r.setup(); err != nil {
		if errors.Is(err, errSkip) {
			o.skipped, o.log = true, "needs its own agent"
			return o
		}
		o.fail, o.log = len(sc.Steps), fmt.Sprintf("  set-up: %v\n", err)
		return o
	}
	changed := false
	for i, s := range sc.Steps {
		lines, rec := r.step(s)
		if rec {
			changed = true
		}
		if len(lines) == 0 {
			o.passed++
			if *verbose {
				fmt.Fprintf(&r.out, "  ok   %d %s\n", i+1, s.Name)
			}
			continue
		}
		o.fail++
		fmt.Fprintf(&r.out, "  DIFF %d %s: %s\n", i+1, s.Name, r.what(s))
		if len(lines) > *maxDiff {
			lines = append(lines[:*maxDiff], fmt.Sprintf("… %d more", len(lines)-*maxDiff))
		}
		for _, l := range lines {
			fmt.Fprintf(&r.out, "       %s\n", l)
		}
		if rest := len(sc.Steps) - i - 1; s.Required && rest > 0 {
			o.fail += rest
			fmt.Fprintf(&r.out, "       the %d steps after it need this one, and count as failed\n", rest)
			break
		}
	}
	if changed {
		if err := sc.save(); err != nil {
			fmt.Fprintf(&r.out, "  save: %v\n", err)
			o.fail++
		}
	}
	return o
}

func (r *run) what(s *Step) string {
	switch {
	case s.Req != "":
		return clip(r.expand(s.Req), 160)
	case s.DNS != nil:
		return "dns " + s.DNS.Type + " " + r.expand(s.DNS.Name)
	case s.Run != nil:
		return clip("$ "+r.expand(strings.Join(s.Run, " ")), 160)
	case s.Await != "":
		return "await " + s.Await
	}
	return s.Action
}

var errSkip = fmt.Errorf("skip")

func (r *run) setup() error {
	sc := r.sc
	if *addrFlag != "" {
		if sc.Config != nil || sc.Agents != nil {
			return errSkip
		}
		a := &Agent{Name: "node1", external: *addrFlag, dnsAddr: *dnsAddrFlag, Token: sc.Token, Ports: map[string]int{}}
		for _, s := range sc.Steps {
			if s.Action != "" && s.Action != "sleep" && s.Action != "write" || s.Run != nil && *binFlag == "" || s.DNS != nil && *dnsAddrFlag == "" {
				return errSkip
			}
		}
		var self struct {
			Config struct{ NodeName, NodeID string }
		}
		if st, err := a.get("/v1/agent/self", &self); err != nil || st != 200 {
			return fmt.Errorf("agent at %s: status %d, %v", *addrFlag, st, err)
		}
		a.Name, a.ID = self.Config.NodeName, self.Config.NodeID
		r.agents["node1"] = a
		r.baseVars()
		return nil
	}
	r.vars["dir"] = r.dir
	first := newAgent(*binFlag, r.dir, 1, "node1", nil, sc.Token)
	r.agents["node1"] = first
	r.baseVars()
	merge(first.conf, r.expandMap(sc.Config))
	if n, ok := first.conf["node_name"].(string); ok {
		first.Name = n
	}
	liveMu.Lock()
	live[first] = true
	liveMu.Unlock()
	if err := first.start(); err != nil {
		return err
	}
	if err := first.waitReady(40 * time.Second); err != nil {
		return err
	}
	for i, spec := range sc.Agents {
		a := newAgent(*binFlag, r.dir, i+2, spec.Name, nil, sc.Token)
		if !spec.NoJoin {
			a.conf["retry_join"] = []string{fmt.Sprintf("127.0.0.1:%d", first.Ports["serf_lan"])}
			a.conf["retry_interval"] = "1s"
		}
		r.agents[spec.Name] = a
		r.baseVars()
		merge(a.conf, r.expandMap(spec.Config))
		liveMu.Lock()
		live[a] = true
		liveMu.Unlock()
		if spec.Manual {
			continue
		}
		if err := a.start(); err != nil {
			return err
		}
		if spec.NoJoin {
			continue
		}
		if err := a.waitReady(40 * time.Second); err != nil {
			return err
		}
	}
	return nil
}

func (r *run) expandMap(m map[string]any) map[string]any {
	if m == nil {
		return nil
	}
	v, _ := r.expandAny(plainNumbers(m)).(map[string]any)
	return v
}

// plainNumbers copies a value read from a scenario file.
func plainNumbers(v any) any {
	raw, _ := json.Marshal(v)
	out, _ := decodeJSON(raw)
	return out
}

func (r *run) baseVars() {
	for name, a := range r.agents {
		p := ""
		if name != "node1" {
			p = name + "_"
		}
		for k, v := range a.Ports {
			r.vars[p+k+"_port"] = strconv.Itoa(v)
		}
		r.vars[p+"node_name"] = a.Name
		r.vars[p+"node_id"] = a.ID
		r.vars[p+"http_addr"] = a.httpAddr()
	}
	if len(r.closed) == 0 {
		r.closed = []int{freePort(), freePort()}
	}
	r.vars["closed_port"] = strconv.Itoa(r.closed[0])
	r.vars["spare_port"] = strconv.Itoa(r.closed[1])
	for k, v := range helperPorts {
		r.vars["helper_"+k] = strconv.Itoa(v)
	}
}

var varRE = regexp.MustCompile(`\$\{([A-Za-z0-9_.:+-]+)\}`)

func (r *run) expand(s string) string {
	return varRE.ReplaceAllStringFunc(s, func(m string) string {
		k := m[2 : len(m)-1]
		if strings.HasPrefix(k, "b64:") {
			return base64.StdEncoding.EncodeToString([]byte(r.vars[k[4:]]))
		}
		if v, ok := r.vars[k]; ok {
			return v
		}
		// name+1 and name-1 on saved numbers
		for _, op := range []string{"+", "-"} {
			if i := strings.LastIndex(k, op); i > 0 {
				if v, ok := r.vars[k[:i]]; ok {
					a, e1 := strconv.Atoi(v)
					b, e2 := strconv.Atoi(k[i+1:])
					if e1 == nil && e2 == nil {
						if op == "-" {
							b = -b
						}
						return strconv.Itoa(a + b)
					}
				}
			}
		}
		return m
	})
}

// expandAny expands variables in strings; "${int:x}" becomes a number.
func (r *run) expandAny(v any) any {
	switch t := v.(type) {
	case map[string]any:
		out := map[string]any{}
		for k, e := range t {
			out[r.expand(k)] = r.expandAny(e)
		}
		return out
	case []any:
		out := make([]any, len(t))
		for i, e := range t {
			out[i] = r.expandAny(e)
		}
		return out
	case string:
		if strings.HasPrefix(t, "${int:") && strings.HasSuffix(t, "}") {
			return json.Number(r.expand("${" + t[6:]))
		}
		return r.expand(t)
	}
	return v
}

func (r *run) agent(s *Step) *Agent {
	if s.Agent != "" {
		if a := r.agents[s.Agent]; a != nil {
			return a
		}
	}
	return r.agents["node1"]
}

// step runs one step and returns its differences.
func (r *run) step(s *Step) (lines []string, recorded bool) {
	var res *result
	switch {
	case s.Action != "":
		if err := r.action(s); err != nil {
			return []string{err.Error()}, false
		}
		return nil, false
	case s.Await != "":
		ch := r.bg[s.Await]
		if ch == nil {
			return []string{"nothing runs in the background by that name"}, false
		}
		select {
		case res = <-ch:
		case <-time.After(60 * time.Second):
			return []string{"the background request did not end in 60s"}, false
		}
	case s.Background != "":
		ch := make(chan *result, 1)
		r.bg[s.Background] = ch
		do := r.prepare(s)
		go func() { ch <- do() }()
		time.Sleep(150 * time.Millisecond)
		return nil, false
	case len(s.Until) > 0:
		limit := 10 * time.Second
		if s.For != "" {
			if d, err := time.ParseDuration(s.For); err == nil {
				limit = d
			}
		}
		end := time.Now().Add(limit)
		for {
			res = r.prepare(s)()
			bad := ""
			if res.err != nil {
				bad = res.err.Error()
			}
			for _, u := range s.Until {
				if bad == "" {
					if b := res.check(r.expand(u)); b != "" {
						bad = fmt.Sprintf("until %s: %s", u, b)
					}
				}
			}
			if bad == "" {
				break
			}
			if time.Now().After(end) {
				lines = append(lines, bad)
				break
			}
			time.Sleep(100 * time.Millisecond)
		}
	default:
		res = r.prepare(s)()
	}
	if res.err != nil {
		return append(lines, "error: "+res.err.Error()), false
	}
	saved := map[string]bool{}
	for _, k := range sortedSave(s.Save) {
		v, ok := res.operand(s.Save[k])
		if !ok {
			lines = append(lines, fmt.Sprintf("save %s: %s missing in %d %s", k, s.Save[k], res.status, clip(string(res.raw), 300)))
			continue
		}
		r.vars[k] = scalar(v)
		saved[k] = true
	}
	for _, a := range s.Assert {
		if bad := res.check(r.expand(a)); bad != "" {
			lines = append(lines, fmt.Sprintf("assert %s: %s", a, bad))
			if *recordFlag {
				lines = append(lines, fmt.Sprintf("  status %d body %s", res.status, clip(string(res.raw), 600)))
			}
		}
	}
	if s.NoCompare {
		s.Expect = nil
		if *recordFlag {
			return lines, true
		}
		return lines, false
	}
	got := r.normal(s, res)
	if *recordFlag {
		s.Expect = got
		return lines, true
	}
	if s.Expect == nil {
		return append(lines, "nothing recorded for this step"), false
	}
	return append(lines, compare(s.Expect, got)...), false
}

func sortedSave(m map[string]string) []string {
	var ks []string
	for k := range m {
		ks = append(ks, k)
	}
	sort.Strings(ks)
	return ks
}

func (r *run) normer(s *Step) *normer {
	n := &normer{ports: map[string]string{}, vars: map[string]string{}, lits: r.sc.lits, dirs: map[string]string{r.dir: "<dir>"}}
	for name, a := range r.agents {
		p := ""
		if name != "node1" {
			p = name + "."
		}
		for k, v := range a.Ports {
			n.ports[strconv.Itoa(v)] = "<port:" + p + k + ">"
		}
	}
	for k, v := range helperPorts {
		n.ports[strconv.Itoa(v)] = "<port:helper_" + k + ">"
	}
	n.ports[strconv.Itoa(r.closed[0])] = "<port:closed>"
	n.ports[strconv.Itoa(r.closed[1])] = "<port:spare>"
	for k, v := range r.vars {
		if strings.HasSuffix(k, "_port") || strings.HasSuffix(k, "_addr") || k == "dir" || strings.HasPrefix(k, "helper_") {
			continue
		}
		if strings.HasSuffix(k, "node_id") && *addrFlag == "" {
			continue
		}
		n.vars[k] = v
	}
	if s.Norm != nil {
		for _, p := range s.Norm.Replace {
			re, err := regexp.Compile(p[0])
			if err == nil {
				n.rep = append(n.rep, re)
				n.repTo = append(n.repTo, p[1])
			}
		}
	}
	return n
}

func (r *run) normal(s *Step, res *result) *Expect {
	n := r.normer(s)
	e := &Expect{Status: res.status}
	if len(res.headers) > 0 {
		e.Headers = map[string]string{}
		for k, v := range res.headers {
			skip := false
			if s.Norm != nil {
				for _, x := range s.Norm.NoHeaders {
					skip = skip || strings.EqualFold(x, k)
				}
			}
			if skip {
				continue
			}
			switch k {
			case "X-Consul-Index":
				if v != "0" {
					v = "<index>"
				}
			case "Age", "X-Consul-Lastcontact":
				if v != "0" {
					v = "<number>"
				}
			case "X-Consul-Knownleader":
				// Streamed answers may say either.
				if res.headers["X-Consul-Query-Backend"] == "streaming" {
					v = "<any>"
				}
			case "X-Consul-Contenthash", "Etag":
				v = "<hash>"
			default:
				v = n.text(v)
			}
			e.Headers[k] = v
		}
	}
	if s.Norm != nil && s.Norm.NoBody {
		return e
	}
	raw := s.Norm != nil && s.Norm.Raw
	if res.isJSON && !raw {
		v := n.value("", res.json)
		v = applyNorm(v, s.Norm)
		if res.kind == "dns" && !s.DNS.Ordered {
			v = applyNorm(v, &Norm{Sort: []string{"$.answer", "$.ns", "$.extra"}})
		}
		e.Body = json.RawMessage(encodeJSON(v))
		return e
	}
	t := n.textBody(res.raw)
	e.Text = &t
	return e
}

func compare(want, got *Expect) (out []string) {
	if want.Status != got.Status {
		out = append(out, fmt.Sprintf("! status: want %d, got %d", want.Status, got.Status))
	}
	for _, k := range sortedSave(want.Headers) {
		g, ok := got.Headers[k]
		if !ok {
			out = append(out, fmt.Sprintf("- header %s: missing, want %s", k, want.Headers[k]))
		} else if g != want.Headers[k] && want.Headers[k] != "<any>" {
			out = append(out, fmt.Sprintf("! header %s: want %s, got %s", k, want.Headers[k], g))
		}
	}
	for _, k := range sortedSave(got.Headers) {
		if _, ok := want.Headers[k]; !ok {
			out = append(out, fmt.Sprintf("+ header %s: not in the reference, got %s", k, got.Headers[k]))
		}
	}
	show := func(e *Expect) string {
		if e.Text != nil {
			return strconv.Quote(clip(*e.Text, 600))
		}
		return clip(string(e.Body), 600)
	}
	switch {
	case want.Text != nil && got.Text != nil:
		if *want.Text != *got.Text {
			out = append(out, "! text: want "+show(want), "        got "+show(got))
		}
	case want.Text == nil && got.Text == nil:
		if len(want.Body) == 0 && len(got.Body) == 0 {
			return out
		}
		w, _ := decodeJSON(want.Body)
		g, _ := decodeJSON(got.Body)
		diff("$", w, g, &out)
	default:
		out = append(out, "! body: want "+show(want), "        got "+show(got))
	}
	return out
}

// prepare expands a step's variables now and returns what performs it.
func (r *run) prepare(s *Step) func() *result {
	switch {
	case s.DNS != nil:
		return r.prepareDNS(s)
	case s.Run != nil:
		return r.prepareCLI(s)
	}
	return r.prepareHTTP(s)
}

var noRedirect = &http.Client{
	Transport: &http.Transport{DisableCompression: true, DisableKeepAlives: true, ExpectContinueTimeout: 2 * time.Second},
	Timeout:   60 * time.Second,
	CheckRedirect: func(*http.Request, []*http.Request) error {
		return http.ErrUseLastResponse
	},
}

func (r *run) prepareHTTP(s *Step) func() *result {
	a := r.agent(s)
	fail := func(err error) func() *result { return func() *result { return &result{err: err} } }
	method, path, ok := strings.Cut(r.expand(s.Req), " ")
	if !ok {
		return fail(fmt.Errorf("req is not METHOD PATH"))
	}
	var body []byte
	switch {
	case len(s.JSON) > 0:
		v, err := decodeJSON(s.JSON)
		if err != nil {
			return fail(err)
		}
		body = []byte(encodeJSON(r.expandAny(v)))
	case s.Body != "":
		body = []byte(r.expand(s.Body))
	case s.BodyB64 != "":
		b, err := base64.StdEncoding.DecodeString(s.BodyB64)
		if err != nil {
			return fail(err)
		}
		body = b
	case s.Repeat != nil:
		body = []byte(r.expand(s.Repeat.Before) + strings.Repeat(s.Repeat.Text, s.Repeat.Count) + s.Repeat.After)
	case s.BodyVar != "":
		body = []byte(r.vars[s.BodyVar])
	}
	tok := r.sc.Token
	if s.Token != "" {
		tok = r.expand(s.Token)
	}
	headers := map[string]string{}
	for k, v := range s.Headers {
		headers[k] = r.expand(v)
	}
	return func() *result {
		var rd io.Reader
		if body != nil {
			rd = bytes.NewReader(body)
		}
		req, err := http.NewRequest(method, "http://"+a.httpAddr()+"/", rd)
		if err != nil {
			return &result{err: err}
		}
		p, q, _ := strings.Cut(path, "?")
		req.URL = &url.URL{Scheme: "http", Host: a.httpAddr(), Opaque: p, RawQuery: q}
		if len(body) > 256<<10 {
			// A body that is refused for its size is then not half sent.
			req.Header.Set("Expect", "100-continue")
		}
		if tok != "" && tok != "-" {
			req.Header.Set("X-Consul-Token", tok)
		}
		for k, v := range headers {
			if strings.EqualFold(k, "Host") {
				req.Host = v
				continue
			}
			req.Header.Set(k, v)
		}
		begin := time.Now()
		res, err := noRedirect.Do(req)
		if err != nil {
			return &result{err: err}
		}
		defer res.Body.Close()
		raw, err := io.ReadAll(res.Body)
		if err != nil {
			return &result{err: err}
		}
		out := &result{kind: "http", status: res.StatusCode, raw: raw, elapsed: time.Since(begin),
			header: map[string]string{}, headers: map[string]string{}}
		for k, v := range res.Header {
			out.header[strings.ToLower(k)] = strings.Join(v, ", ")
			switch k {
			case "Date", "Content-Length", "Vary", "Connection", "X-Content-Type-Options", "Transfer-Encoding":
			default:
				out.headers[k] = strings.Join(v, ", ")
			}
		}
		ct := res.Header.Get("Content-Type")
		if strings.HasPrefix(ct, "application/json") || len(raw) > 0 && (raw[0] == '{' || raw[0] == '[') {
			if v, err := decodeJSON(raw); err == nil {
				out.json, out.isJSON = v, true
			}
		}
		return out
	}
}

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
		return out
	}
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

var spaceRE = regexp.MustCompile(`[ \t]+`)

func cleanLines(s string) []any {
	out := []any{}
	for _, l := range strings.Split(strings.ReplaceAll(s, "\r", ""), "\n") {
		out = append(out, strings.TrimSpace(spaceRE.ReplaceAllString(l, " ")))
	}
	for len(out) > 0 && out[len(out)-1] == "" {
		out = out[:len(out)-1]
	}
	return out
}

func (r *run) prepareCLI(s *Step) func() *result {
	a := r.agent(s)
	var args []string
	for _, x := range s.Run {
		args = append(args, r.expand(x))
	}
	env := append(cleanEnv(), "CONSUL_HTTP_ADDR="+a.httpAddr(), "HOME="+r.dir, "TERM=dumb", "BIN="+a.bin)
	tok := r.sc.Token
	if s.Token != "" {
		tok = r.expand(s.Token)
	}
	if tok != "" && tok != "-" {
		env = append(env, "CONSUL_HTTP_TOKEN="+tok)
	}
	for _, k := range sortedSave(s.Env) {
		env = append(env, k+"="+r.expand(s.Env[k]))
	}
	stdin := r.expand(s.Stdin)
	limit := 30 * time.Second
	if s.Limit != "" {
		if d, err := time.ParseDuration(s.Limit); err == nil {
			limit = d
		}
	}
	n := r.normer(s)
	return func() *result {
		ctx, cancel := context.WithTimeout(context.Background(), limit)
		defer cancel()
		cmd := exec.CommandContext(ctx, a.bin, args...)
		cmd.Env, cmd.Dir = env, r.dir
		cmd.Stdin = strings.NewReader(stdin)
		so, se := &syncBuf{}, &syncBuf{}
		cmd.Stdout, cmd.Stderr = so, se
		cmd.WaitDelay = 2 * time.Second
		begin := time.Now()
		if err := cmd.Start(); err != nil {
			return &result{err: err}
		}
		done := make(chan struct{})
		if s.StopWhen != "" {
			re, err := regexp.Compile(s.StopWhen)
			if err != nil {
				return &result{err: err}
			}
			go func() {
				for {
					select {
					case <-done:
						return
					case <-time.After(100 * time.Millisecond):
					}
					if re.MatchString(so.String()) || re.MatchString(se.String()) {
						cmd.Process.Signal(os.Interrupt)
						return
					}
				}
			}()
		}
		cmd.Wait()
		close(done)
		v := map[string]any{"exit": json.Number(strconv.Itoa(cmd.ProcessState.ExitCode()))}
		if ctx.Err() != nil {
			v["exit"] = "did not end in " + limit.String()
		}
		put := func(name, mode, s string) {
			switch mode {
			case "ignore":
				return
			case "json":
				if j, err := decodeJSON([]byte(s)); err == nil {
					v[name] = j
					return
				}
			case "shape":
				if strings.TrimSpace(s) == "" {
					v[name] = "<empty>"
				} else {
					v[name] = "<text>"
				}
				return
			}
			lines := cleanLines(s)
			if mode == "first" && len(lines) > 1 {
				lines = lines[:1]
			}
			for i, l := range lines {
				lines[i] = indexRE.ReplaceAllString(n.text(l.(string)), "$1$2<index>")
			}
			if mode == "sorted" {
				sort.Slice(lines, func(i, j int) bool { return lines[i].(string) < lines[j].(string) })
			}
			if len(lines) > 0 {
				v[name] = lines
			}
		}
		put("stdout", s.Stdout, so.String())
		put("stderr", s.Stderr, se.String())
		return &result{kind: "cli", status: 0, json: v, isJSON: true, raw: []byte(so.String() + se.String()), elapsed: time.Since(begin), header: map[string]string{}}
	}
}

func (r *run) action(s *Step) error {
	a := r.agent(s)
	switch s.Action {
	case "sleep":
		d, err := time.ParseDuration(s.Arg)
		if err != nil {
			return err
		}
		time.Sleep(d)
	case "write": // arg: file name under the scenario's directory
		p := filepath.Join(r.dir, r.expand(s.Arg))
		if err := os.MkdirAll(filepath.Dir(p), 0o755); err != nil {
			return err
		}
		text := r.expand(s.Text)
		if s.Merge != nil {
			text = encodeJSON(r.expandMap(s.Merge))
		}
		return os.WriteFile(p, []byte(text), 0o644)
	case "start":
		if err := a.start(); err != nil {
			return err
		}
		if s.Arg != "no-wait" {
			return a.waitReady(40 * time.Second)
		}
	case "wait-ready":
		return a.waitReady(40 * time.Second)
	case "stop":
		a.stop(syscall.SIGTERM)
	case "kill":
		a.stop(syscall.SIGKILL)
	case "interrupt":
		a.stop(syscall.SIGINT)
	case "hup":
		return a.cmd.Process.Signal(syscall.SIGHUP)
	case "restart":
		a.stop(syscall.SIGINT)
		if err := a.start(); err != nil {
			return err
		}
		return a.waitReady(40 * time.Second)
	case "reconfigure": // merge into the agent's configuration file
		merge(a.conf, r.expandMap(s.Merge))
		_, err := a.writeConfig()
		return err
	case "helper": // arg "status N": what the helper's /switch answers from now on
		setSwitch(s.Arg)
	case "verify": // arg "CHAIN ROOT": names of saved certificates
		chain, root, _ := strings.Cut(s.Arg, " ")
		return verifyChain(r.vars[chain], r.vars[root])
	case "exited":
		select {
		case <-a.exited:
		case <-time.After(20 * time.Second):
			return fmt.Errorf("agent %s still runs", a.Name)
		}
	default:
		return fmt.Errorf("unknown action %q", s.Action)
	}
	return nil
}
