package configentry

import (
	"cmp"
	"encoding/base64"
	"encoding/json"
	"math"
	"reflect"
	"slices"
	"strings"

	"lictor/internal/foundation/inputlimit"
)

// RequestJSON returns the body of a request that writes e. It has no unset fields, which older Consul versions refuse if they do
// not know them.
func RequestJSON(e *Entry) ([]byte, error) {
	c, err := e.Content()
	if err != nil {
		return nil, err
	}
	return json.Marshal(sparseEntry(e, c, reflect.Value.IsZero))
}

// NormalJSON returns e as indented JSON, without the fields that servers maintain and with the defaults that they fill in. An entry
// has the same result before and after Lictor or Consul stores it. Parse accepts the result, which has no private key.
func NormalJSON(e *Entry) ([]byte, error) {
	c, err := e.Content()
	if err != nil {
		return nil, err
	}
	_ = c.canonicalize(e.Name) // an older release may have stored an entry that is now invalid
	normalizeForComparison(c)
	text, err := json.Marshal(sparseEntry(e, c, isEmptyValue))
	if err != nil {
		return nil, err
	}
	return append(inputlimit.Indent(text), '\n'), nil
}

// normalizeForComparison removes the differences between servers, and between the ways to write an intention.
func normalizeForComparison(c Content) {
	if status := statusOf(c); status != nil {
		*status = Status{}
	}
	switch c := c.(type) {
	case *Intentions:
		c.Sources = slices.DeleteFunc(c.Sources, func(s *Source) bool { return s == nil })
		for _, s := range c.Sources {
			s.Precedence, s.Type = 0, ""
			s.LegacyID, s.LegacyMeta = "", nil
			s.LegacyCreateTime, s.LegacyUpdateTime = nil, nil
		}
	case *Router:
		for _, route := range c.Routes {
			if d := route.Destination; d != nil && d.Namespace == defaultName { // older Consul versions fill it in
				d.Namespace = ""
			}
		}
	case *Splitter:
		for i, split := range c.Splits {
			c.Splits[i].Weight = float32(math.Round(float64(split.Weight*100))) / 100 // Consul's precision
		}
	case *Certificate:
		c.PrivateKey = hiddenKey // a reader does not get it, and servers accept only the key of the certificate
	case *Gateway:
		for _, l := range c.Listeners {
			for i, certificate := range l.TLS.Certificates {
				l.TLS.Certificates[i].Kind = cmp.Or(certificate.Kind, InlineCertificate)
			}
		}
	}
}

// ParseResponse parses an entry that Lictor or Consul returned. The entry lacks the fields that this release does not know, and
// unknown has the paths of those that are set.
func ParseResponse(response []byte) (e *Entry, unknown []string, err error) {
	var form map[string]any
	if err := json.Unmarshal(response, &form); err != nil {
		return nil, nil, err
	}
	if form["Kind"] == ProxyDefaults {
		delete(form, "Protocol") // Consul derives it from Config
	}
	if err := decodeInlineBytes(form); err != nil {
		return nil, nil, err
	}
	e, err = new(decoder).parse(form, false)
	if err != nil {
		return nil, nil, err
	}
	var indexes struct{ CreateIndex, ModifyIndex uint64 }
	if err := json.Unmarshal(response, &indexes); err != nil {
		return nil, nil, err
	}
	e.CreateIndex, e.ModifyIndex = indexes.CreateIndex, indexes.ModifyIndex
	_ = checkUnknownFields(form, func(path string) { unknown = append(unknown, path) }) // its error repeats the paths
	slices.Sort(unknown)
	return e, unknown, nil
}

// decodeInlineBytes converts the only field of bytes, that of a JWT provider's CA, from the base64 of a response to the text of a request.
func decodeInlineBytes(form map[string]any) error {
	for _, name := range []string{"JSONWebKeySet", "Remote", "JWKSCluster", "TLSCertificates", "TrustedCA"} {
		form, _ = form[name].(map[string]any)
	}
	encoded, ok := form["InlineBytes"].(string)
	if !ok {
		return nil
	}
	decoded, err := base64.StdEncoding.DecodeString(encoded)
	form["InlineBytes"] = string(decoded)
	return err
}

// isEmptyValue is like reflect.Value.IsZero, but also counts empty lists and maps.
func isEmptyValue(v reflect.Value) bool {
	switch {
	case v.Kind() == reflect.Slice, v.Kind() == reflect.Map:
		return v.Len() == 0
	case v.Kind() == reflect.Struct && v.Type() != timeType:
		return len(sparseFields(v, isEmptyValue)) == 0
	}
	return v.IsZero()
}

// An object is a JSON object that keeps the order of its members.
type object []member

type member struct {
	name  string
	value any
}

// MarshalJSON implements json.Marshaler.
func (o object) MarshalJSON() ([]byte, error) {
	members := make([]string, len(o))
	for i, m := range o {
		name, err := json.Marshal(m.name)
		if err != nil {
			return nil, err
		}
		value, err := json.Marshal(m.value)
		if err != nil {
			return nil, err
		}
		members[i] = string(name) + ":" + string(value)
	}
	return []byte("{" + strings.Join(members, ",") + "}"), nil
}

// sparseEntry returns the kind and name of e, and the fields of c that are set.
func sparseEntry(e *Entry, c Content, isUnset func(reflect.Value) bool) object {
	head := object{{"Kind", e.Kind}}
	if e.Kind != Mesh {
		head = append(head, member{"Name", e.Name})
	}
	return append(head, sparseFields(reflect.ValueOf(c).Elem(), isUnset)...)
}

func sparseFields(v reflect.Value, isUnset func(reflect.Value) bool) object {
	var fields object
	for i := range v.NumField() {
		if !isUnset(v.Field(i)) {
			fields = append(fields, member{v.Type().Field(i).Name, sparse(v.Field(i), isUnset)})
		}
	}
	return fields
}

// sparse omits the unset fields of structs at every depth. Elements of lists and maps stay, and so does a pointer to a zero value.
func sparse(v reflect.Value, isUnset func(reflect.Value) bool) any {
	switch kind := v.Kind(); {
	case kind == reflect.Pointer && !v.IsNil():
		return sparse(v.Elem(), isUnset)
	case kind == reflect.Struct && v.Type() != timeType:
		return sparseFields(v, isUnset)
	case v.Type() == reflect.TypeFor[[]byte](): // servers take the bytes of a string as they are, and do not decode base64
		return string(v.Bytes())
	case kind == reflect.Slice:
		elements := make([]any, v.Len())
		for i := range elements {
			elements[i] = sparse(v.Index(i), isUnset)
		}
		return elements
	case kind == reflect.Map:
		elements := make(map[string]any, v.Len())
		for key, element := range v.Seq2() {
			elements[key.String()] = sparse(element, isUnset)
		}
		return elements
	}
	return v.Interface()
}
