package cluster

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/hashicorp/hcl/hcl/ast"
	"github.com/hashicorp/hcl/hcl/scanner"
	"github.com/hashicorp/hcl/hcl/token"

	"lictor/cmd/lictor/cli"
	"lictor/internal/foundation/hclparse"
	"lictor/internal/foundation/sys/atomicfile"
	"lictor/internal/foundation/textfile"
)

// The files of lictor init that adoption edits, and the suffix of their copies.
const (
	initConfigFile = "lictor.hcl"
	initTokensFile = "tokens.hcl"
	retiredSuffix  = ".before-enrollment"
)

// isRetired reports whether enrollment replaces a setting of lictor init. The setting would otherwise take precedence, and become outdated.
func isRetired(key string) bool {
	switch key {
	case "bootstrap_expect", "retry_join", "encrypt", "acl.tokens.agent", "acl.tokens.dns",
		"tls.defaults.ca_file", "tls.defaults.cert_file", "tls.defaults.key_file":
		return true
	}
	return false
}

// readRetired returns a configuration file's text with and without the retired settings. The operator's own files stay as they are.
func readRetired(file string) (before, after []byte, err error) {
	before, err = textfile.Read(file)
	if name := filepath.Base(file); err != nil || (name != initConfigFile && name != initTokensFile) {
		return before, before, err
	}
	parsed, err := hclparse.Parse(before)
	if err != nil {
		return nil, nil, fmt.Errorf("parse %s: %w", file, err)
	}
	if after, err = cutRetired(before, parsed.Node.(*ast.ObjectList), ""); err != nil {
		return nil, nil, fmt.Errorf("edit %s: %w", file, err)
	}
	return before, after, nil
}

// cutRetired deletes settings from the end backwards, so that the remaining offsets stay valid.
func cutRetired(text []byte, list *ast.ObjectList, prefix string) (_ []byte, err error) {
	for _, item := range slices.Backward(list.Items) {
		path, end := prefix, 0
		for _, key := range item.Keys {
			path += fmt.Sprint(".", key.Token.Value())
		}
		switch value := item.Val.(type) {
		case *ast.ObjectType:
			if text, err = cutRetired(text, value.List, path); err != nil {
				return nil, err
			}
		case *ast.ListType:
			end = value.Rbrack.Offset + 1
		case *ast.LiteralType:
			end = value.Token.Pos.Offset + len(value.Token.Text)
		}
		if end == 0 || !isRetired(path[1:]) {
			continue
		}
		if item.Pos().Line == 0 { // the parser records no positions in JSON
			return nil, fmt.Errorf("cannot remove %s from JSON: rewrite the file as HCL", path[1:])
		}
		text = joinAroundSetting(text[:item.Pos().Offset], text[end:])
	}
	return text, nil
}

// joinAroundSetting joins the text before and after a deleted setting, without the setting's comma or an emptied line.
func joinAroundSetting(head, tail []byte) []byte {
	s := scanner.New(tail)
	next := s.Scan()
	for next.Type == token.COMMENT {
		next = s.Scan()
	}
	if next.Type == token.COMMA {
		tail = slices.Concat(tail[:next.Pos.Offset], tail[next.Pos.Offset+1:])
	}
	if head = bytes.TrimRight(head, " \t"); bytes.HasSuffix(head, []byte("\n")) {
		tail = bytes.TrimPrefix(tail, []byte("\n"))
	} else if len(tail) > 0 && tail[0] > ' ' { // its first word must not merge with the value before it
		return slices.Concat(head, []byte(" "), tail)
	}
	return slices.Concat(head, tail)
}

// previewRetirement calls use with a private, temporary directory that has the files as retireFiles would leave them.
func previewRetirement(files []string, use func(dir string) error) error {
	dir, err := os.MkdirTemp("", "lictor-adopt-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	for _, file := range files {
		_, text, err := readRetired(file)
		if err != nil {
			return err
		}
		if err := os.WriteFile(filepath.Join(dir, filepath.Base(file)), text, 0o600); err != nil {
			return err
		}
	}
	return use(dir)
}

// retireFiles deletes the retired settings. It saves a copy of each file that it changes.
func retireFiles(c *cli.Console, files []string) error {
	for _, file := range files {
		before, after, err := readRetired(file)
		if err != nil {
			return err
		}
		if bytes.Equal(before, after) {
			continue
		}
		info, err := os.Stat(file)
		if err != nil {
			return err
		}
		if err := atomicfile.Replace(file+retiredSuffix, before, 0o600); err != nil {
			return err
		}
		if err := ownerOf(file).replace(file, after, info.Mode().Perm()); err != nil {
			return err
		}
		c.Printf("==> Removed the settings that enrollment replaces from %s. The original is %[1]s%s\n", file, retiredSuffix)
	}
	return nil
}
