package rowset

import "bytes"

// A Transcoder is a Value whose rows go from a patch to a JSON array without being built.
type Transcoder interface {
	// Transcode appends what json.Marshal returns for a value in MessagePack, which rpc.Decode has accepted. It overwrites the receiver.
	Transcode(b, packed []byte) ([]byte, error)
}

// Transcode is Apply followed by EncodeJSON, for an empty set to which the patch has applied before. It does nothing and reports false
// unless the values are Transcoders.
func (s *Set) Transcode(out *bytes.Buffer, patch Patch) (ok bool, err error) {
	scratch, ok := s.format.New().(Transcoder)
	if !ok {
		return false, nil
	}
	out.Grow(DecodedSize(patch) * 3 / 2)
	text := append(out.AvailableBuffer(), '[')
	r := patchReader{base: s, visit: func(packed []byte) (err error) {
		if len(text) > 1 {
			text = append(text, ',')
		}
		text, err = scratch.Transcode(text, packed)
		return err
	}}
	for _, block := range patch {
		if err := r.block(block); err != nil {
			return true, err
		}
	}
	out.Write(append(text, ']'))
	return true, nil
}
