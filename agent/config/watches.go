package config

import (
	"fmt"

	"lictor/agent/watch"
)

// Watches run a script or HTTP handler when the result of a query changes.
type Watches struct {
	List []map[string]any `config:"watches" debug:"Watches,secret"` // watch definitions: each has a type, its parameters, args or http_handler_config, and optionally singleton and singleton_key
}

func (w *Watches) check(r *report) {
	for i, parameters := range w.List {
		key := fmt.Sprintf("watches[%d]", i)
		d, err := watch.Parse(parameters)
		if err != nil {
			r.reject(key, "%s", err)
		}
		for _, warning := range d.Warnings {
			r.warnKey(key, "%s", warning)
		}
	}
}

// Definitions returns the parsed watches in order. The configuration must have been validated.
func (w *Watches) Definitions() []watch.Definition {
	var out []watch.Definition
	for _, parameters := range w.List {
		if d, err := watch.Parse(parameters); err == nil {
			out = append(out, d)
		}
	}
	return out
}
