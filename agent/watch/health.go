package watch

import (
	"bytes"
	"encoding/json"
)

// Consul passes health results to handlers as its Go client encodes them. That encoding differs from the HTTP response
// mainly in which empty fields it includes.

// An object is a decoded JSON object.
type object = map[string]any

func serviceEntries() encoder { return rewriteRows(rewriteEntry) }
func healthChecks() encoder   { return rewriteRows(rewriteCheck) }

func rewriteRows(rewrite func(object)) encoder {
	return func(a Response) ([]byte, error) {
		var rows []any
		d := json.NewDecoder(bytes.NewReader(a.Body))
		d.UseNumber()
		if err := d.Decode(&rows); err != nil {
			return nil, err
		}
		visit(rows, rewrite)
		return json.Marshal(rows)
	}
}

// visit calls fn for each object at a path of keys below value, descending into lists.
func visit(value any, fn func(object), path ...string) {
	switch v := value.(type) {
	case []any:
		for _, item := range v {
			visit(item, fn, path...)
		}
	case object:
		if len(path) == 0 {
			fn(v)
		} else {
			visit(v[path[0]], fn, path[1:]...)
		}
	}
}

func rewriteEntry(entry object) {
	visit(entry, rewriteCheck, "Checks")
	visit(entry, setDefault("Port", 0), "Service")
	visit(entry, omitEmpty("PeerName"), "Service")
	visit(entry, omitEmpty("Mode"), "Service", "Proxy")
	visit(entry, omitEmpty("Datacenter"), "Service", "Proxy", "Upstreams")
	visit(entry, setDefault("ParsedFromCheck", false), "Service", "Proxy", "Expose", "Paths")
}

func rewriteCheck(check object) {
	definition := object{
		"HTTP": "", "Header": nil, "Method": "", "Body": "", "TLSServerName": "", "TLSSkipVerify": false,
		"TCP": "", "TCPUseTLS": false, "UDP": "", "GRPC": "", "GRPCUseTLS": false, "OSService": "",
		"Interval": "0s", "Timeout": "0s", "DeregisterCriticalServiceAfter": "0s",
	}
	given, _ := check["Definition"].(object)
	for key, value := range given {
		if _, known := definition[key]; known || key == "SessionName" { // the latter is omitted if empty
			definition[key] = value
		}
	}
	check["Definition"] = definition
	delete(check, "Interval")
	delete(check, "Timeout")
}

func setDefault(key string, value any) func(object) {
	return func(o object) {
		if o[key] == nil {
			o[key] = value
		}
	}
}

func omitEmpty(key string) func(object) {
	return func(o object) {
		if o[key] == "" {
			delete(o, key)
		}
	}
}
