package catalog

// Matcher returns a function that reports whether an entry of the service satisfies the query's tags, node metadata, filter and
// Passing. It fails for an invalid filter.
func (q *ServiceHealth) Matcher() (func(*Entry) bool, error) {
	filter, err := NewFilter[*Entry](q.Filter)
	if err != nil {
		return nil, err
	}
	selected := selection{tags: q.Tags.Items(), meta: q.NodeMeta}
	return func(e *Entry) bool {
		if !selected.matches(e.Node, e.Service) || (q.Passing && !e.passing()) {
			return false
		}
		keep, _ := filter.Keep(e) // fails only for another row type
		return keep
	}, nil
}
