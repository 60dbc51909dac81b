package sample

import (
	"encoding/json"
	"strconv"
	"unicode/utf8"
)

// Append appends s as a JSON line with its line break.
func Append(b []byte, s *Sample) []byte {
	b = append(b, `{"row":`...)
	b = strconv.AppendInt(b, s.Row, 10)
	b = append(b, `,"input":`...)
	b = appendString(b, s.Input)
	b = append(b, `,"target":`...)
	b = appendString(b, s.Target)
	b = append(b, `,"tokens":[`...)
	for i, t := range s.Tokens {
		if i > 0 {
			b = append(b, ',')
		}
		b = strconv.AppendInt(b, int64(t), 10)
	}
	b = append(b, `],"loss":[`...)
	for i, r := range s.Loss {
		if i > 0 {
			b = append(b, ',')
		}
		b = append(b, '[')
		b = strconv.AppendInt(b, int64(r[0]), 10)
		b = append(b, ',')
		b = strconv.AppendInt(b, int64(r[1]), 10)
		b = append(b, ']')
	}
	b = append(b, `],"prompt_tokens":`...)
	b = strconv.AppendInt(b, int64(s.PromptTokens), 10)
	if r := s.Rejected; r != nil {
		b = append(b, `,"rejected":{"text":`...)
		b = appendString(b, r.Text)
		b = append(b, `,"tokens":`...)
		b = appendJSON(b, r.Tokens)
		b = append(b, `,"loss":`...)
		b = append(appendJSON(b, r.Loss), '}')
	}
	if s.Judged != "" {
		b = append(b, `,"judged":`...)
		b = appendString(b, s.Judged)
	}
	return append(b, "}\n"...)
}

// appendJSON appends a list of numbers or ranges.
func appendJSON(b []byte, list any) []byte {
	data, _ := json.Marshal(list) // cannot fail for numbers
	return append(b, data...)
}

// appendString appends text as a JSON string (RFC 8259) with as few escapes as possible.
// Invalid UTF-8 becomes U+FFFD.
func appendString(b []byte, text string) []byte {
	const hex = "0123456789abcdef"
	b = append(b, '"')
	start := 0
	for i := 0; i < len(text); {
		c := text[i]
		if c >= utf8.RuneSelf {
			r, size := utf8.DecodeRuneInString(text[i:])
			if r == utf8.RuneError && size == 1 {
				b = append(append(b, text[start:i]...), "\uFFFD"...)
				start = i + 1
			}
			i += size
			continue
		}
		if c >= ' ' && c != '"' && c != '\\' {
			i++
			continue
		}
		b = append(b, text[start:i]...)
		switch c {
		case '"', '\\':
			b = append(b, '\\', c)
		case '\n':
			b = append(b, '\\', 'n')
		case '\r':
			b = append(b, '\\', 'r')
		case '\t':
			b = append(b, '\\', 't')
		default:
			b = append(b, '\\', 'u', '0', '0', hex[c>>4], hex[c&15])
		}
		i++
		start = i
	}
	return append(append(b, text[start:]...), '"')
}
