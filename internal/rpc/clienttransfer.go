package rpc

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
)

// Transfer streams a body and a response of any size over a dedicated connection. body and reply may be nil. It returns nil only if
// the response was complete. It waits for any body.Read or reply.Write in progress, and uses neither after it returns.
func (p *Pool) Transfer(ctx context.Context, t Target, h Header, method string, args []byte, body io.Reader, reply io.Writer) error {
	header := requestHeader{Header: h, method: method}
	if err := header.prepare(ctx); err != nil {
		return err
	}
	p.mu.Lock()
	if p.stopped {
		p.mu.Unlock()
		return &ConnError{Target: t, Err: errStopped}
	}
	p.running.Add(1)
	p.mu.Unlock()
	defer p.running.Done()

	merged, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(p.ctx, cancel)()
	c := &clientTransfer{pool: p, target: t, header: &header, args: args, body: body, reply: reply}
	err := c.run(merged)
	if ctx.Err() != nil && err != nil {
		return ctx.Err()
	}
	return err
}

// A clientTransfer is the client end of a bulk connection.
type clientTransfer struct {
	pool   *Pool
	target Target
	header *requestHeader
	args   []byte
	body   io.Reader
	reply  io.Writer
	bulk   *bulkConn
}

func (c *clientTransfer) run(ctx context.Context) error {
	conn, frames, err := c.dial(ctx)
	if err != nil {
		return &ConnError{Target: c.target, Err: err}
	}
	c.bulk = newBulkConn(conn, frames, c.pool.config.Keepalive)
	closeConn := func() { conn.Close() }
	defer context.AfterFunc(ctx, closeConn)()
	if err := c.header.setTimeout(ctx); err != nil {
		c.bulk.close()
		return err
	}
	if err := c.bulk.sendRequest(c.header, c.args); err != nil {
		c.bulk.close()
		return &ConnError{Target: c.target, Sent: true, Err: err}
	}
	c.bulk.startPings(closeConn)
	sent := make(chan error, 1)
	go func() { sent <- c.send() }()
	err = c.receive()
	c.bulk.close()
	if bodyErr := <-sent; bodyErr != nil && err != nil {
		return bodyErr
	}
	return err
}

func (c *clientTransfer) dial(ctx context.Context) (conn net.Conn, frames *frameReader, err error) {
	ctx, cancel := context.WithTimeout(ctx, c.pool.config.DialTimeout)
	defer cancel()
	return c.pool.dial(ctx, c.target, ProtocolBulk)
}

// send sends the body. If reading the body fails, send closes the connection and returns the error.
func (c *clientTransfer) send() error {
	body := &bodyReader{src: c.body}
	if c.body != nil {
		if _, err := io.CopyBuffer(c.bulk, body, make([]byte, maxPayload)); body.err != nil {
			c.bulk.conn.Close()
			return fmt.Errorf("read transfer request body: %w", body.err)
		} else if err != nil {
			return nil // receive reports the connection's error.
		}
	}
	_ = c.bulk.send(kindEnd, false, nil)
	return nil
}

// A bodyReader records read errors, to distinguish them from write errors in io.Copy.
type bodyReader struct {
	src io.Reader
	err error
}

func (r *bodyReader) Read(b []byte) (int, error) {
	n, err := r.src.Read(b)
	if err != nil && !errors.Is(err, io.EOF) {
		r.err = err
	}
	return n, err
}

// receive copies the response to reply.
func (c *clientTransfer) receive() error {
	for {
		f, err := c.bulk.next()
		if err != nil {
			return &ConnError{Target: c.target, Sent: true, Err: unexpectedEOF(err)}
		}
		switch f.kind {
		case kindItem:
			if c.reply == nil {
				continue
			}
			if _, err := c.reply.Write(f.payload); err != nil {
				return fmt.Errorf("write transfer response: %w", err)
			}
		case kindEnd:
			return nil
		case kindError:
			remote, err := decodeWireError(f.payload, c.pool.config.Sentinels)
			if err != nil {
				return &ConnError{Target: c.target, Sent: true, Err: err}
			}
			return remote
		default:
			return &ConnError{Target: c.target, Sent: true, Err: errFrame}
		}
	}
}
