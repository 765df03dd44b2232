package txn

import "strings"

// checkQuotas judges the net effect of the operations, which have all been applied. A refusal is reported for the last operation that
// writes under the quota's prefix.
func (r *runner) checkQuotas(ops Ops) error {
	prefix, err := r.keys.End(r.tx)
	writes := func(op *Op) bool {
		return op.KV != nil && (op.KV.Verb == Set || op.KV.Verb == CAS || op.KV.Verb == Lock || op.KV.Verb == Unlock) && strings.HasPrefix(op.KV.Key, prefix)
	}
	if err == nil {
		prefix, err = r.instances.End(r.tx)
		writes = func(op *Op) bool {
			s := op.Service
			return s != nil && (s.Verb == Set || s.Verb == CAS) && strings.HasPrefix(strings.ToLower(s.Service.Service), prefix)
		}
	}
	if err == nil {
		return nil
	}
	last := len(ops) - 1
	for last > 0 && !writes(&ops[last]) {
		last--
	}
	return &Failure{Errors: []OpError{newOpError(last, err)}, refusal: err}
}
