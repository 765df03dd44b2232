package view

import (
	"bytes"
	"context"
	"errors"
	"runtime"
	"slices"
	"weak"

	"lictor/internal/foundation/fairqueue"
	"lictor/internal/foundation/inputlimit"
	"lictor/internal/view/gzipchunk"
	"lictor/internal/view/rowset"
)

// SendPretty is SendJSON for indented JSON, which comes in one part. Concurrent requests share it, and it is not cached beyond them.
func (r *Result) SendPretty(ctx context.Context, caller fairqueue.Caller, acceptGzip bool, write func(rowset.Part) error) error {
	b := r.bodies.http(acceptGzip)
	part := b.loadPretty()
	if part == nil {
		shared := false
		grant, err := r.views.Queue.Encode(ctx, caller, 2*r.EncodedSize(), func(w *fairqueue.Work) (err error) {
			part = b.loadPretty()
			if shared = part != nil; !shared {
				part, err = r.encodePretty(w, acceptGzip)
				b.pretty.Store(new(weak.Make(part)))
			}
			return err
		})
		if err != nil {
			return err
		}
		defer grant.Release()
		if shared {
			grant.Release()
		}
	}
	defer runtime.KeepAlive(part)
	return write(*part)
}

func (b *body) loadPretty() *rowset.Part {
	if p := b.pretty.Load(); p != nil {
		return p.Value()
	}
	return nil
}

func (r *Result) encodePretty(w *fairqueue.Work, acceptGzip bool) (*rowset.Part, error) {
	text, err := r.indentParts(w)
	if errors.Is(err, errDeeplyNested) {
		text, err = r.JSON()
		text = slices.Clip(inputlimit.Indent(text))
	}
	if err != nil {
		return nil, err
	}
	text = append(text, '\n')
	if !acceptGzip || len(text) < gzipchunk.Threshold {
		return &rowset.Part{Data: text, Last: true}, nil
	}
	w.Count(len(text))
	return &rowset.Part{Data: gzipchunk.Encode(text), Gzip: true, Last: true}, nil
}

// errDeeplyNested means that indentation grows a part so much that the limit for the whole body has to decide.
var errDeeplyNested = errors.New("JSON is too deeply nested to indent in parts")

// indentParts indents each part of a list as a list of its own, which saves two copies of the whole body.
func (r *Result) indentParts(w *fairqueue.Work) ([]byte, error) {
	const maxGrowth = 4
	text := make([]byte, 0, r.EncodedSize()*3/2)
	err := r.WriteJSON(false, func(p rowset.Part) error {
		w.Count(len(p.Data))
		if len(text) == 0 && p.Last {
			text = append(text, inputlimit.Indent(p.Data)...)
			return nil
		}
		rows, end := p.Data[:len(p.Data)-1], p.Data[len(p.Data)-1] // a comma or the closing bracket
		if len(text) == 0 {
			text, rows = append(text, rows[0]), rows[1:]
		}
		closing := "]"
		if text[0] == '{' {
			closing = "}"
		}
		list, ok := bytes.CutSuffix(inputlimit.Indent(slices.Concat(text[:1], rows, []byte(closing))), []byte("\n"+closing))
		if !ok || len(list) > maxGrowth*len(rows) {
			return errDeeplyNested
		}
		if text = append(text, list[1:]...); p.Last {
			text = append(text, '\n')
		}
		text = append(text, end)
		return nil
	})
	return text, err
}
