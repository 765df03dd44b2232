package top

import (
	"cmp"
	"slices"
	"strings"
)

// sums adds up rows by dimension and name.
type sums struct {
	total Row
	rows  [dimensions]map[string]*Row

	queued      []Backlog
	totalQueued int
}

func (s *sums) add(dimension int, r Row) {
	if s.rows[dimension] == nil {
		s.rows[dimension] = map[string]*Row{}
	}
	sum := s.rows[dimension][r.Name]
	if sum == nil {
		sum = &Row{Name: r.Name}
		s.rows[dimension][r.Name] = sum
	}
	sum.add(r)
}

func (r *Row) add(other Row) {
	r.Description = cmp.Or(r.Description, other.Description)
	r.Requests += other.Requests
	r.Writes += other.Writes
	r.Bytes += other.Bytes
	r.Blocking += other.Blocking
}

func (s *sums) addReport(r *Report) {
	s.total.add(r.Total)
	s.queued = append(s.queued, r.Queued...)
	s.totalQueued += r.TotalQueued
	for d, table := range r.tables() {
		for _, row := range *table {
			s.add(d, row)
		}
	}
}

// tables returns the tables of a report by dimension.
func (r *Report) tables() [dimensions]*[]Row {
	return [dimensions]*[]Row{tokens: &r.Tokens, sources: &r.Sources, agents: &r.Agents, operations: &r.Operations, keyPrefixes: &r.KeyPrefixes, services: &r.Services}
}

// A measure is the column by which rows are sorted.
type measure func(*Row) uint64

// sortOrders holds the values of Query.Sort.
var sortOrders = map[string]measure{
	"requests": func(r *Row) uint64 { return r.Requests },
	"writes":   func(r *Row) uint64 { return r.Writes },
	"bytes":    func(r *Row) uint64 { return r.Bytes },
	"blocking": func(r *Row) uint64 { return r.Blocking },
}

// report returns up to limit rows per dimension.
func (s *sums) report(by measure, limit int) Report {
	report := Report{WindowSeconds: int(window.Seconds()), Total: s.total, Queued: largestBacklogs(s.queued, limit), TotalQueued: s.totalQueued}
	for d, table := range report.tables() {
		rows := make([]*Row, 0, len(s.rows[d]))
		for _, r := range s.rows[d] {
			rows = append(rows, r)
		}
		slices.SortFunc(rows, func(a, b *Row) int {
			return cmp.Or(cmp.Compare(by(b), by(a)), cmp.Compare(b.Requests, a.Requests), strings.Compare(a.Name, b.Name))
		})
		*table = []Row{}
		for _, r := range rows[:min(limit, len(rows))] {
			*table = append(*table, *r)
		}
	}
	return report
}
