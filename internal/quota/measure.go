package quota

import "slices"

// A Measure is one limit of a quota, with its usage.
type Measure struct {
	Field        string // of Quota
	Label        string // in metrics and CLI output
	Usage, Limit float64
}

// Measures returns the limits that q sets.
func (q *Quota) Measures(u Usage) []Measure {
	return slices.DeleteFunc([]Measure{
		{"MaxKeys", "keys", float64(u.Keys), float64(q.MaxKeys)},
		{"MaxBytes", "bytes", float64(u.Bytes), float64(q.MaxBytes)},
		{"MaxInstances", "instances", float64(u.Instances), float64(q.MaxInstances)},
		{"MaxWriteRate", "write_rate", u.WriteRate, q.MaxWriteRate},
		{"MaxReadRate", "read_rate", u.ReadRate, q.MaxReadRate},
		{"MaxBlockingQueries", "blocking_queries", float64(u.BlockingQueries), float64(q.MaxBlockingQueries)},
	}, func(m Measure) bool { return m.Limit == 0 })
}

// Merge adds the requests that one server has counted, and updates Utilization. Rates and blocking
// queries are limited per server, so the highest usage counts.
func (s *Status) Merge(u Usage, exceeded int64) {
	s.Usage.WriteRate = max(s.Usage.WriteRate, u.WriteRate)
	s.Usage.ReadRate = max(s.Usage.ReadRate, u.ReadRate)
	s.Usage.BlockingQueries = max(s.Usage.BlockingQueries, u.BlockingQueries)
	s.Exceeded += exceeded
	for _, m := range s.Measures(s.Usage) {
		s.Utilization = max(s.Utilization, m.Usage/m.Limit)
	}
}
