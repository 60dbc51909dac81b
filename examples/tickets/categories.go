package tickets

import (
	_ "embed"

	"github.com/tunemesh/tunemesh/internal/lists"
)

var (
	//go:embed words.txt
	wordsText string
	//go:embed categories.txt
	categoriesText string

	words = lists.MustParse(wordsText + categoriesText)
)

// category is a class of tickets.
type category struct {
	name   string
	weight int // relative frequency: real queues are not balanced
}

// fragments returns the category's subjects, cores, asks or german texts.
func (c *category) fragments(kind string) []string { return words.Get(c.name + " " + kind) }

// Categories lists the labels in their correct spelling.
func Categories() []string {
	names := make([]string, len(categories))
	for i, c := range categories {
		names[i] = c.name
	}
	return names
}

var categories = []category{
	{"billing", 17},
	{"login", 15},
	{"shipping", 16},
	{"bug", 17},
	{"cancellation", 11},
	{"feature request", 9},
	{"how-to", 10},
	{"returns", 11},
}
