package rowset

import "encoding/json"

// RowJSON returns the JSON of the value of one of the set's rows. The result may be shared and must not be changed. With
// cache set, a new encoding stays with the row for other callers.
func (s *Set) RowJSON(r *Row, cache bool) ([]byte, error) {
	if s.format.Member != nil { // the cached text is an object member, not a value
		return json.Marshal(r.Value)
	}
	if text := r.json.Load(); text != nil {
		return *text, nil
	}
	text, err := json.Marshal(r.Value)
	if err == nil && cache {
		r.json.CompareAndSwap(nil, &text)
	}
	return text, err
}
