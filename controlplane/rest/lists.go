package rest

import (
	"cmp"
	"encoding/base64"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/tunemesh/tunemesh/controlplane/problem"

	"github.com/danielgtaylor/huma/v2"
)

// ListParams are the parameters of every list. It is exported for huma, like ReadParams.
type ListParams struct {
	ReadParams
	Limit  int    `query:"limit" doc:"maximum number of items per page" default:"100" minimum:"1" maximum:"1000"`
	Cursor string `query:"cursor" doc:"the value of next from the previous page; repeat the other parameters" maxLength:"2048"`
	Sort   string `query:"sort" doc:"field to sort by, with - in front for the reverse order" maxLength:"64"`
}

// order says how a list can be sorted.
type order[T any] struct {
	id func(T) string
	// by maps the names of fields to functions that return their values as sortable texts.
	by map[string]func(T) string
	// usual is the order if the caller asks for none. Without it, the items keep their order.
	usual string
}

// sorts documents the values of the parameter sort of a route.
func (o order[T]) sorts(op *huma.Operation) {
	var names []string
	for _, name := range slices.Sorted(maps.Keys(o.by)) {
		names = append(names, name, "-"+name)
	}
	op.Metadata = map[string]any{metaSorts: names}
}

const metaSorts = "sorts"

// describeSorts adds the values of the parameter sort, which huma cannot know.
func describeSorts(op *huma.Operation) {
	names, _ := op.Metadata[metaSorts].([]string)
	for _, p := range op.Parameters {
		if p.Name == "sort" && p.In == "query" && names != nil {
			own := *p.Schema
			own.Enum = nil
			for _, name := range names {
				own.Enum = append(own.Enum, name)
			}
			p.Schema = &own
		}
	}
}

// page returns one page of a list. Its cursor is the place of the last item, not its number, so
// that items which come and go between two requests shift nothing.
func (o order[T]) page(items []T, p ListParams) (*listOut[T], error) {
	sort := cmp.Or(p.Sort, o.usual)
	field, reverse := strings.CutPrefix(sort, "-")
	key := o.by[field]
	if key == nil && sort != "" {
		return nil, problem.Field("sort", "cannot be %.100q%s", p.Sort, instead(field, slices.Sorted(maps.Keys(o.by))))
	}
	type row struct {
		place string
		item  T
	}
	rows := make([]row, len(items))
	for i, item := range items {
		place := number(int64(i))
		if key != nil {
			place = key(item) + "\x00" + o.id(item)
		}
		rows[i] = row{place, item}
	}
	compare := func(a, b string) int {
		if reverse {
			return strings.Compare(b, a)
		}
		return strings.Compare(a, b)
	}
	slices.SortStableFunc(rows, func(a, b row) int { return compare(a.place, b.place) })
	if p.Cursor != "" {
		after, err := openCursor(p.Cursor, sort)
		if err != nil {
			return nil, err
		}
		rows = slices.DeleteFunc(rows, func(r row) bool { return compare(r.place, after) <= 0 })
	}
	out := listed([]T{})
	if p.Limit > 0 && len(rows) > p.Limit {
		rows = rows[:p.Limit]
		out.Body.Next = cursor(sort, rows[p.Limit-1].place)
	}
	for _, r := range rows {
		out.Body.Items = append(out.Body.Items, r.item)
	}
	return out, nil
}

func cursor(sort, place string) string {
	return base64.RawURLEncoding.EncodeToString([]byte(sort + "\n" + place))
}

// openCursor returns the place after which the next page starts.
func openCursor(text, sort string) (string, error) {
	data, err := base64.RawURLEncoding.DecodeString(text)
	was, place, ok := strings.Cut(string(data), "\n")
	if err != nil || !ok {
		return "", problem.Field("cursor", "is not from a list: use the value of next")
	}
	if was != sort {
		return "", problem.Field("cursor", "is from a list with another order: repeat the parameter sort")
	}
	return place, nil
}

// Sortable texts of values.

const sortableTime = "2006-01-02T15:04:05.000000000"

func when(t time.Time) string    { return t.UTC().Format(sortableTime) }
func number(n int64) string      { return fmt.Sprintf("%020d", n) }
func word[S ~string](s S) string { return strings.ToLower(string(s)) }

// contains reports whether a name contains a text, in any case.
func contains(name, part string) bool {
	return strings.Contains(strings.ToLower(name), strings.ToLower(part))
}

// only returns the items that pass a filter.
func only[T any](items []T, pass func(T) bool) []T {
	return slices.DeleteFunc(items, func(item T) bool { return !pass(item) })
}
