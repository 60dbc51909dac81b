package jinja

import (
	"errors"
	"fmt"
	"strings"
	"time"

	lib "github.com/ardanlabs/jinja"
)

// Limits of a template. Parse checks those of the source, and Render the others. For
// comparison, the largest template in common use has 20 KiB of source and needs about 200 KiB
// of work for a short conversation.
const (
	// MaxSource is the maximum size of the source in bytes.
	MaxSource = 128 << 10
	// MaxTag is the maximum length of one tag in bytes, without its string literals.
	MaxTag = 2 << 10
	// MaxNesting is the maximum nesting depth of blocks and of values. For brackets in a
	// tag it is half of that.
	MaxNesting = 64
	// MaxDepth is the maximum depth of macro calls.
	MaxDepth = 64
	// MaxGrowth is the maximum factor by which one tag may make a text longer.
	MaxGrowth = 1 << 10
	// MaxRange is the maximum length of range().
	MaxRange = 10_000
	// MaxValue is the maximum size of one value in bytes, including everything that a list
	// holds. Render adds twice the size of the variables to this limit.
	MaxValue = 1 << 20
	// MaxWork limits the time and memory of one rendering. Each run of a loop's or macro's
	// body costs 64 plus the length of the body, and each printed or assigned value costs
	// its size. Render adds 16 times the size of the variables to this limit.
	MaxWork = 64 << 20
)

// Template is a parsed template, safe for concurrent use.
type Template struct{ compiled *lib.Template }

// RefusedError is returned when a template rejects the messages with raise_exception.
type RefusedError struct{ Message string }

func (e *RefusedError) Error() string { return "the template rejects the messages: " + e.Message }

// Parse parses a template and checks its limits.
func Parse(source string) (t *Template, err error) {
	defer recovered(&err)
	guarded, err := guard(source)
	if err != nil {
		return nil, fmt.Errorf("jinja: %w", err)
	}
	compiled, err := lib.Compile(guarded)
	if err != nil {
		return nil, fmt.Errorf("jinja: %w", err)
	}
	return &Template{compiled}, nil
}

// Render renders the template. Values of vars can be bool, int, float64, string, nil (none),
// JSON, and []any or map[string]any with such values. now is the time for strftime_now. Render
// returns a RefusedError if the template rejects the messages.
func (t *Template) Render(vars map[string]any, now time.Time) (text string, err error) {
	defer recovered(&err)
	m := &meter{}
	values := make(map[string]lib.Value, len(vars)+8)
	for name, v := range vars {
		if values[name], err = valueOf(v); err != nil {
			return "", fmt.Errorf("jinja: the variable %s: %w", name, err)
		}
	}
	size := 0
	for _, v := range values {
		n, err := sizeOf(v, 64<<20, 0)
		if err != nil {
			return "", fmt.Errorf("jinja: the variables: %w", err)
		}
		size += n
	}
	m.work, m.value = MaxWork+16*size, MaxValue+2*size
	for name, f := range map[string]func([]lib.Value, map[string]lib.Value) (lib.Value, error){
		fnTick: m.tick, fnEnter: m.enter, fnLeave: m.leave, fnKeep: m.keep, fnWrite: m.write,
		"range": m.rangeOf,
		"raise_exception": func(args []lib.Value, _ map[string]lib.Value) (lib.Value, error) {
			e := &RefusedError{}
			if len(args) > 0 {
				e.Message = args[0].String()
				if args[0].IsString() {
					e.Message = args[0].AsString()
				}
			}
			return lib.Undefined(), e
		},
		"strftime_now": func(args []lib.Value, _ map[string]lib.Value) (lib.Value, error) {
			if len(args) != 1 || !args[0].IsString() {
				return lib.Undefined(), errors.New("strftime_now takes one string")
			}
			text, err := strftime(args[0].AsString(), now)
			return lib.NewString(text), err
		},
	} {
		values[name] = lib.NewCallable(name, f)
	}
	text, err = t.compiled.RenderValues(values)
	if err != nil {
		return "", fmt.Errorf("jinja: %w", err)
	}
	return exactNumbers(text), nil
}

// recovered turns a panic in the interpreter into an error.
func recovered(err *error) {
	if p := recover(); p != nil {
		*err = fmt.Errorf("jinja: the interpreter panicked: %v", p)
	}
}

// strftime formats t in the C locale. It supports the directives that chat templates use.
func strftime(format string, t time.Time) (string, error) {
	layouts := map[byte]string{'Y': "2006", 'm': "01", 'd': "02", 'B': "January", 'b': "Jan", 'A': "Monday", 'a': "Mon",
		'y': "06", 'H': "15", 'I': "03", 'M': "04", 'S': "05", 'p': "PM", 'F': "2006-01-02", 'T': "15:04:05", 'j': "002", 'e': "_2"}
	var b strings.Builder
	for i := 0; i < len(format); i++ {
		if format[i] != '%' || i+1 == len(format) {
			b.WriteByte(format[i])
			continue
		}
		i++
		if format[i] == '%' {
			b.WriteByte('%')
			continue
		}
		layout, ok := layouts[format[i]]
		if !ok {
			return "", fmt.Errorf("strftime_now: unknown directive %%%c", format[i])
		}
		b.WriteString(t.Format(layout))
	}
	return b.String(), nil
}
