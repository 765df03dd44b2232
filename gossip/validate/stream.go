package validate

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"net"
)

// Stream validates the first message on a connection. It returns the bytes it consumed, which the caller must
// replay to memberlist.
func (v *Validator) Stream(conn net.Conn) ([]byte, error) {
	if v.encryptedOnly {
		return nil, nil
	}
	seen := &recorder{from: conn, limit: maxStreamBytes}
	in := bufio.NewReader(seen)
	kind, err := in.ReadByte()
	if err != nil {
		return nil, err
	}
	err = checkStream(kind, in)
	return seen.buf.Bytes(), err
}

// recorder buffers the bytes read through it, up to a limit.
type recorder struct {
	from  io.Reader
	limit int
	buf   bytes.Buffer
}

// Read implements io.Reader.
func (r *recorder) Read(b []byte) (int, error) {
	if r.buf.Len() >= r.limit {
		return 0, fmt.Errorf("%w: longer than %d bytes", errMalformed, r.limit)
	}
	n, err := r.from.Read(b)
	r.buf.Write(b[:n])
	return n, err
}

// checkStream reads and validates one stream message of the given type.
func checkStream(kind byte, in io.Reader) error {
	switch kind {
	case msgEncrypt:
		return nil // memberlist limits its size
	case msgPing, msgAck, msgError:
		_, err := newStreamDecoder(in).in.CopyNext(io.Discard)
		return err
	case msgCompress:
		var c struct {
			Algo uint8
			Buf  []byte
		}
		if err := newStreamDecoder(in).Decode(&c); err != nil {
			return err
		}
		plain, err := inflate(c.Algo, c.Buf, min(maxStreamBytes, max(maxPacketBytes, maxRatio*len(c.Buf))))
		if err != nil {
			return err
		}
		if plain[0] == msgCompress {
			return errMalformed
		}
		return checkStream(plain[0], bytes.NewReader(plain[1:]))
	case msgPushPull:
		return checkPushPull(in)
	case msgUser:
		return checkUser(in)
	default:
		return fmt.Errorf("%w: unknown type %d", errMalformed, kind)
	}
}

func checkUser(in io.Reader) error {
	v := newStreamDecoder(in)
	var header struct{ UserMsgLen int }
	if err := v.Decode(&header); err != nil {
		return err
	}
	if header.UserMsgLen < 0 || header.UserMsgLen > maxStreamUser {
		return errMalformed
	}
	msg := make([]byte, header.UserMsgLen)
	if _, err := io.ReadFull(v.in.R, msg); err != nil {
		return err
	}
	return checkSerf(msg)
}

func checkPushPull(in io.Reader) error {
	v := newStreamDecoder(in)
	var header struct {
		Nodes        int
		UserStateLen int
		Join         bool
	}
	if err := v.Decode(&header); err != nil {
		return err
	}
	if header.Nodes < 0 || header.Nodes > maxStateMembers || header.UserStateLen < 0 || header.UserStateLen > maxStreamBytes {
		return errMalformed
	}
	for range header.Nodes {
		var member struct {
			Name string
			Addr []byte
			Meta []byte
			Vsn  []uint8
		}
		if err := v.Decode(&member); err != nil {
			return err
		}
		if err := checkMember(member.Name, member.Meta); err != nil {
			return err
		}
		if len(member.Vsn) != memberVersions || (len(member.Addr) != 4 && len(member.Addr) != 16) {
			return fmt.Errorf("%w: member %q has no valid protocol versions or address", errMalformed, member.Name)
		}
	}
	return checkUserState(v.in.R, int64(header.UserStateLen))
}

// checkUserState reads serf's part of a push/pull: a type byte and a value. memberlist allocates the declared length
// up front, so the sender must deliver all of it first.
func checkUserState(in io.Reader, length int64) error {
	if length == 0 {
		return nil
	}
	var kind [1]byte
	if _, err := io.ReadFull(in, kind[:]); err != nil {
		return err
	}
	rest := &io.LimitedReader{R: in, N: length - 1}
	if rest.N > 0 {
		if _, err := newStreamDecoder(rest).in.CopyNext(io.Discard); err != nil {
			return fmt.Errorf("%w: %w", errMalformed, err)
		}
	}
	if _, err := io.Copy(io.Discard, rest); err != nil {
		return err
	}
	if rest.N > 0 {
		return io.ErrUnexpectedEOF
	}
	return nil
}
