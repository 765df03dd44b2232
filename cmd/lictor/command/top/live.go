package top

import (
	"context"
	"io"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"lictor/cmd/lictor/cli"
	"lictor/internal/top"
)

const (
	fetchTimeout = 15 * time.Second
	// resizeInterval is how often the terminal's size is read. Windows has no signal for a change.
	resizeInterval = 250 * time.Millisecond
	keyHelp        = "Sort: r requests, w writes, b bytes, o open blocking queries. Quit: q"
	// shortIDLength is the length of the first group of an accessor ID.
	shortIDLength = 8
)

// Keys of the live view. A raw terminal passes Ctrl-C and Ctrl-D as input.
const (
	sortKeys = "rwbo" // in the order of sortOrders
	quitKeys = "qQ\x03\x04"
)

// A liveView is the state of the terminal view.
type liveView struct {
	fetch    fetchFunc
	interval time.Duration
	sort     string
	report   *top.Report // the last one that was read
	err      error       // of the last refresh
}

type refresh struct {
	report *top.Report
	err    error
}

// run redraws the screen until ctx ends, a quit key is pressed or keys is closed. A slow agent does not delay the keys.
func (v *liveView) run(ctx context.Context, out io.Writer, keys <-chan byte, size func() (width, height int)) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	next, resize := time.NewTimer(v.interval), time.NewTicker(resizeInterval)
	defer next.Stop()
	defer resize.Stop()
	var pending <-chan refresh
	for shown := ""; ; {
		if frame := v.frame(size()); frame != shown {
			shown = frame
			if _, err := io.WriteString(out, frame); err != nil {
				return err
			}
		}
		select {
		case <-ctx.Done():
			return nil
		case key, ok := <-keys:
			if !ok || strings.IndexByte(quitKeys, key) >= 0 {
				return nil
			}
			if i := strings.IndexByte(sortKeys, key); i >= 0 && sortOrders[i] != v.sort {
				v.sort = sortOrders[i]
				next.Stop()
				pending = v.startRefresh(ctx)
			}
		case <-next.C:
			pending = v.startRefresh(ctx)
		case r := <-pending:
			if v.err = r.err; r.err == nil {
				v.report = r.report
			}
			next.Reset(v.interval)
		case <-resize.C:
		}
	}
}

func (v *liveView) startRefresh(ctx context.Context) <-chan refresh {
	done, sort := make(chan refresh, 1), v.sort
	go func() {
		ctx, cancel := context.WithTimeout(ctx, fetchTimeout)
		defer cancel()
		report, err := v.fetch(ctx, sort)
		done <- refresh{report, err}
	}()
	return done
}

// frame returns the output that draws the whole screen.
func (v *liveView) frame(width, height int) string {
	lines := slices.Concat([]string{summary(v.report), keyHelp}, missingServers(v.report))
	if v.err != nil {
		lines = slices.Insert(lines, 0, cli.Printable("Not current: "+v.err.Error()))
	}
	for i := range lines {
		lines[i] = cut(lines[i], width)
	}
	lines = append(lines, queueLines(v.report.Queued, width, height)...)
	for _, t := range fit(tablesOf(v.report), height-len(lines)) {
		lines = append(lines, highlight(t.heading(v.sort), width))
		for _, row := range t.rows {
			if t.title == tokenTitle {
				row = shortenAccessorID(row, width)
			}
			lines = append(lines, cut(formatRow(row), width))
		}
	}
	lines = append(lines, make([]string, max(0, height-len(lines)))...)[:height]
	return cursorHome + clearLine + strings.Join(lines, "\r\n"+clearLine)
}

func highlight(heading string, width int) string {
	return reverseVideo + cut(heading+strings.Repeat(" ", width), width) + plainText
}

// queueLines draws the largest backlogs in about a fifth of the screen. It shortens the accessor IDs of tokens with a description.
func queueLines(backlogs []top.Backlog, width, height int) []string {
	backlogs = slices.Clone(backlogs[:min(len(backlogs), max(1, height/5))])
	for i, b := range backlogs {
		if b.Description != "" && len(b.Token) > shortIDLength {
			backlogs[i].Token = cut(b.Token, shortIDLength) + "…"
		}
	}
	lines := queueTable(backlogs)
	for i, line := range lines {
		if i == 0 {
			lines[i] = highlight(line, width)
		} else {
			lines[i] = cut(line, width)
		}
	}
	return lines
}

// shortenAccessorID makes room for a token's description if its row is wider than width.
func shortenAccessorID(row top.Row, width int) top.Row {
	if row.Description != "" && len(row.Name) > shortIDLength && utf8.RuneCountInString(formatRow(row)) > width {
		row.Name = cut(row.Name, shortIDLength) + "…"
	}
	return row
}

// fit shortens the longest tables until all fit in height lines with their headings, or each has one row.
func fit(tables []table, height int) []table {
	for _, t := range tables {
		height -= 1 + len(t.rows)
	}
	for ; height < 0 && len(tables) > 0; height++ {
		longest := &tables[0]
		for i := range tables {
			if len(tables[i].rows) >= len(longest.rows) {
				longest = &tables[i]
			}
		}
		longest.rows = longest.rows[:max(1, len(longest.rows)-1)]
	}
	return tables
}

func cut(line string, width int) string {
	runes := []rune(line)
	return string(runes[:min(len(runes), width)])
}
