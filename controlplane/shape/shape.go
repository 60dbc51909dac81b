// Package shape keeps the work for a request in proportion to its size.
//
// A limit on bytes is not enough. One kilobyte of gzip holds a megabyte of JSON, and that can be 300,000
// objects to allocate, check and complain about, or a name that is copied into the path of each of its
// members. Check refuses such a text before anything parses it, and Shorten bounds the error in return.
package shape

import (
	"cmp"
	"encoding/json"
	"fmt"
)

// MaxDepth is how deeply JSON may be nested. A parser that copies each level needs time that grows with
// the depth: 24 kB with 5,000 levels took seconds.
const MaxDepth = 32

// Limits describe the JSON that a route accepts.
type Limits struct {
	// Values limits the number of items of all lists and members of all objects together.
	Values int
	// Levels is how many of the outer levels count for Values; 0 means all.
	Levels int
	// NameBytes limits the length of the name of a member; 0 means no limit.
	NameBytes int
	// UniqueLevels is in how many of the outer levels an object must not have a name twice. A schema checks
	// only the last value of a name, but a struct keeps an earlier one if the last is null.
	UniqueLevels int
}

// Check returns an error that continues the sentence "the body ..." if a JSON text exceeds a limit. It
// reads the text once, and does not check it otherwise.
func (l Limits) Check(text []byte) error {
	levels := cmp.Or(l.Levels, MaxDepth)
	depth, values, quoted := 0, 0, false
	start, length := 0, 0                   // of the last string
	var names [MaxDepth + 1]map[string]bool // of the open objects, by depth
	for i := 0; i < len(text); i++ {
		b := text[i]
		switch {
		case quoted && b == '\\':
			i++ // the next character is not the end of the string
		case quoted && b == '"':
			quoted, length = false, i-start
		case quoted:
		case b == '"':
			quoted, start = true, i+1
		case b == ':' && l.NameBytes > 0 && length > l.NameBytes:
			return fmt.Errorf("has a name of %d bytes that begins with %.40q, at most %d are allowed", length, text[start:i], l.NameBytes)
		case b == ':' && start > 0 && depth > 0 && depth <= l.UniqueLevels:
			var name string
			_ = json.Unmarshal(text[start-1:start+length+1], &name) // the parser reports a wrong escape
			if names[depth][name] {
				return fmt.Errorf("has the name %.100q twice in one object", name)
			}
			if names[depth] == nil {
				names[depth] = map[string]bool{}
			}
			if names[depth][name], start = true, 0; len(names[depth]) > l.Values { // without commas, nothing else counts them
				return fmt.Errorf("has more than %d values", l.Values)
			}
		case b == '}' || b == ']':
			if depth > 0 {
				names[depth] = nil
			}
			depth--
		case b == '{' || b == '[':
			if depth++; depth > MaxDepth {
				return fmt.Errorf("is nested more than %d levels deep", MaxDepth)
			}
			fallthrough // its first value has no comma before it
		case b == ',':
			if depth <= levels {
				values++
			}
			if values > l.Values {
				return fmt.Errorf("has more than %d values", l.Values)
			}
		}
	}
	return nil
}
