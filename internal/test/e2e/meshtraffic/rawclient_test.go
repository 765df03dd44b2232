//go:build e2e && linux

package meshtraffic

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"time"

	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"
)

// A rawClient sends request targets that other clients would clean up or refuse.
type rawClient struct {
	dial  func() (net.Conn, error)
	http2 bool

	conn   net.Conn // nil before the first request, and after the server has closed it
	reader *bufio.Reader
	framer *http2.Framer
	stream uint32
}

// location returns the X-Location header of the response to a GET request. It is empty if the request was rejected.
func (c *rawClient) location(target string) (string, error) {
	if c.conn == nil {
		err := c.connect()
		if err != nil {
			return "", err
		}
	}
	c.conn.SetDeadline(time.Now().Add(patience))
	if c.http2 {
		return c.getHTTP2(target)
	}
	fmt.Fprintf(c.conn, "GET %s HTTP/1.1\r\nHost: api\r\n\r\n", target)
	response, err := http.ReadResponse(c.reader, nil)
	if err != nil {
		return "", err
	}
	_, err = io.Copy(io.Discard, response.Body)
	if response.Close {
		c.close()
	}
	return response.Header.Get("X-Location"), err
}

func (c *rawClient) connect() (err error) {
	c.conn, err = c.dial()
	if err != nil {
		c.conn = nil
		return err
	}
	c.reader = bufio.NewReader(c.conn)
	if !c.http2 {
		return nil
	}
	c.framer, c.stream = http2.NewFramer(c.conn, c.reader), 1
	c.framer.ReadMetaHeaders = hpack.NewDecoder(4096, nil)
	_, err = io.WriteString(c.conn, http2.ClientPreface)
	return errors.Join(err, c.framer.WriteSettings(), c.framer.WriteWindowUpdate(0, 1<<30))
}

func (c *rawClient) close() {
	if c.conn != nil {
		c.conn.Close()
		c.conn = nil
	}
}

func (c *rawClient) getHTTP2(target string) (location string, err error) {
	var block bytes.Buffer
	encoder := hpack.NewEncoder(&block)
	for _, field := range [][2]string{{":method", "GET"}, {":scheme", "http"}, {":authority", "api"}, {":path", target}} {
		encoder.WriteField(hpack.HeaderField{Name: field[0], Value: field[1], Sensitive: true}) // not indexed, so no state is shared
	}
	c.stream += 2
	err = c.framer.WriteHeaders(http2.HeadersFrameParam{StreamID: c.stream, BlockFragment: block.Bytes(), EndStream: true, EndHeaders: true})
	for done := false; err == nil && !done; {
		var frame http2.Frame
		frame, err = c.framer.ReadFrame()
		switch f := frame.(type) {
		case *http2.SettingsFrame:
			if !f.IsAck() {
				err = c.framer.WriteSettingsAck()
			}
		case *http2.MetaHeadersFrame:
			for _, field := range f.Fields {
				if field.Name == "x-location" {
					location = field.Value
				}
			}
			done = f.StreamEnded()
		case *http2.DataFrame:
			done = f.StreamEnded()
		case *http2.RSTStreamFrame:
			done = f.StreamID == c.stream
		case *http2.GoAwayFrame:
			err = fmt.Errorf("the server sent GOAWAY with %v", f.ErrCode)
		}
	}
	return location, err
}
