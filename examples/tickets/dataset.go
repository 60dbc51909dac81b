package tickets

import (
	"bufio"
	"encoding/csv"
	"fmt"
	"io"
	"math/rand/v2"
	"strings"
)

// Header is the first row of the CSV file.
var Header = []string{"ticket_id", "created_at", "customer", "channel", "subject", "body", "category"}

// Seed and Rows are the parameters of examples/support-tickets.csv.
const (
	Seed = 20260302
	Rows = 1600 // without duplicates; the file has about 1,660 rows
)

// Dataset generates n tickets and adds the flaws of real data: duplicates, missing values,
// stray white space, and misspelled or wrong labels.
func Dataset(seed uint64, n int) []Ticket {
	g := NewGenerator(seed)
	r := rand.New(rand.NewPCG(seed, 0x64697274))
	var rows []Ticket
	for range n {
		t := g.Next()
		if len(rows) > 50 && chance(r, 0.04) {
			rows = append(rows, duplicate(r, rows[r.IntN(len(rows))], g))
		}
		rows = append(rows, addFlaws(r, t))
	}
	return rows
}

// duplicate returns a new ticket with the text of an earlier one.
func duplicate(r *rand.Rand, old Ticket, g *Generator) Ticket {
	again := g.Next()
	again.Customer, again.Subject, again.Body, again.Category = old.Customer, old.Subject, old.Body, old.Category
	switch {
	case chance(r, 0.3):
		again.Body = "  " + strings.ReplaceAll(old.Body, ". ", ".  ")
	case chance(r, 0.2):
		again.Body = strings.ToUpper(old.Body)
	}
	if chance(r, 0.05) { // with a different category
		again.Category = pick(r, Categories())
	}
	return again
}

// addFlaws may remove the body or the category, or change the white space or the spelling of the
// category.
func addFlaws(r *rand.Rand, t Ticket) Ticket {
	switch {
	case chance(r, 0.012):
		t.Body = pick(r, []string{"", "", "   ", "\n"})
	case chance(r, 0.010):
		t.Category = pick(r, []string{"", "", " "})
	case chance(r, 0.03):
		t.Body = pick(r, []string{" ", "\t", "\n"}) + t.Body + pick(r, []string{"  ", "\n", "\t "})
	case chance(r, 0.02):
		t.Body = strings.ReplaceAll(t.Body, " ", "  ")
	}
	if chance(r, 0.04) && strings.TrimSpace(t.Category) != "" {
		c := t.Category
		t.Category = pick(r, []string{c + " ", " " + c, strings.ToUpper(c), upperFirst(c),
			upperFirst(c), strings.ReplaceAll(c, " ", "_"), strings.ReplaceAll(c, "-", " ")})
	}
	return t
}

// WriteCSV writes tickets as CSV (RFC 4180) with a header.
func WriteCSV(w io.Writer, rows []Ticket) error { return WriteRows(w, rows, true) }

// WriteRows writes tickets as CSV. header selects whether to write the header first.
func WriteRows(w io.Writer, rows []Ticket, header bool) error {
	c := csv.NewWriter(w)
	if header {
		if err := c.Write(Header); err != nil {
			return fmt.Errorf("tickets: %w", err)
		}
	}
	for _, t := range rows {
		if err := c.Write([]string{t.ID, t.CreatedAt, t.Customer, t.Channel, t.Subject, t.Body, t.Category}); err != nil {
			return fmt.Errorf("tickets: %w", err)
		}
	}
	c.Flush()
	return c.Error()
}

// WriteCorpus writes n lines of text without labels for pretraining, one ticket per line.
// Use a seed other than the dataset's to get different tickets from the same fragments. A
// model pretrained on them knows the language of the tickets, but not their categories.
func WriteCorpus(w io.Writer, seed uint64, n int) error {
	g := NewGenerator(seed)
	b := bufio.NewWriter(w)
	for range n {
		t := g.Next()
		line := strings.Join(strings.Fields(t.Body), " ")
		if g.r.IntN(2) == 0 {
			line = t.Subject + ". " + line
		}
		if _, err := b.WriteString(line + "\n"); err != nil {
			return fmt.Errorf("tickets: %w", err)
		}
	}
	return b.Flush()
}
