package apiclient

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"
)

// An Event is a server-sent event of an agent, whose data is always one line.
type Event struct{ Name, ID, Data string }

// eventTimeout is how long a stream may be silent. An agent sends a heartbeat every 10 seconds.
const eventTimeout = 35 * time.Second

// Events sends a request and passes each complete event to handle. It always returns an error: that of handle, or the
// reason why the stream ended.
func (c *Client) Events(ctx context.Context, r Request, handle func(Event) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	silence := time.AfterFunc(eventTimeout, func() { cancel(fmt.Errorf("no heartbeat from the agent for %s", eventTimeout)) })
	defer silence.Stop()
	res, err := c.Do(ctx, r)
	if err != nil {
		return err
	}
	defer res.Body.Close()
	if kind := res.Header.Get("Content-Type"); !strings.HasPrefix(kind, "text/event-stream") {
		return fmt.Errorf("invalid response from %s: content type %q is not an event stream", r.Path, kind)
	}
	for in := bufio.NewReader(res.Body); ; silence.Reset(eventTimeout) {
		event, err := readEvent(in)
		if errors.Is(err, io.EOF) {
			return errors.New("the agent closed the stream")
		} else if err != nil {
			return err
		}
		silence.Stop() // handle may block
		if err := handle(event); err != nil {
			return err
		}
	}
}

func readEvent(in *bufio.Reader) (event Event, err error) {
	for {
		line, err := in.ReadString('\n')
		if err != nil {
			return Event{}, err
		}
		if line = strings.TrimRight(line, "\r\n"); line == "" && event.Data != "" {
			return event, nil
		}
		switch field, value, _ := strings.Cut(line, ": "); field {
		case "event":
			event.Name = value
		case "id":
			event.ID = value
		case "data":
			event.Data = value
		}
	}
}
