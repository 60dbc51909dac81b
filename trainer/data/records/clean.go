package records

import (
	"hash/maphash"

	"github.com/tunemesh/tunemesh/trainer/data/clean"
	"github.com/tunemesh/tunemesh/trainer/data/pii"
	"github.com/tunemesh/tunemesh/trainer/data/profile"
)

// clean turns the cells of a row into a record. Only labels are cleaned. For other texts, the
// cleaned form serves to find missing values and duplicates.
func (s *Source) clean(in *raw, out *Record) error {
	if err := s.texts(in, out); err != nil {
		return err
	}
	s.personal(out)
	out.last()
	classification := s.Config.Task == "classification"
	input, target := clean.Line(out.Input), clean.Line(out.Target)
	out.Untidy = classification && out.Target != in.target
	out.NoInput = clean.Missing(input, classification) && (s.Profile.Roles.Input.Column != "" || s.Profile.Roles.Messages.Column != "")
	out.NoTarget = clean.Missing(target, classification) && !out.calls()

	var h maphash.Hash
	h.SetSeed(s.seed)
	for _, cell := range []string{in.input, in.context, in.messages, in.system, in.history, in.tools, in.rejected, in.judgment} {
		h.WriteString(cell)
		h.WriteByte(0)
	}
	if !classification {
		h.WriteString(in.target)
	}
	out.Raw = h.Sum64()

	out.identify(classification)
	return nil
}

// texts copies the texts of a row and parses its conversation.
func (s *Source) texts(in *raw, out *Record) error {
	out.Index, out.Row = in.index, in.row
	if s.Profile.Roles.Split.Column != "" {
		out.Split = profile.SplitOf(in.split)
	}
	switch s.Config.Task {
	case "chat":
		return s.chat(in, out)
	case profile.Preference:
		return s.preference(in, out)
	case "classification":
		out.Input, out.Target = in.input, clean.Line(in.target)
	default:
		out.Input, out.Context, out.Target = in.input, in.context, in.target
	}
	return nil
}

// personal counts the personal data of a record, and redacts it if the config asks for it. Labels
// and the targets of an extraction stay as they are. So does what an extraction must copy from
// the text, because the model would otherwise learn to invent it.
func (s *Source) personal(r *Record) {
	mode, keep := s.Config.Preprocessing.PII, s.public.has
	if mode == "keep" {
		return
	}
	texts := []*string{&r.Input, &r.Context}
	switch s.Config.Task {
	case "classification":
	case "extraction":
		if mode == "redact" {
			keep = func(value string) bool { return s.public.has(value) || pii.Repeats(r.Target, value) }
			target := pii.Together([]*string{&r.Target}, false, s.public.has)
			r.KeepsPII = target.Total() > 0
		}
	case "chat", profile.Preference:
		texts = []*string{&r.Tools}
		for _, list := range [][]Message{r.Messages, r.Rejected} {
			for i := range list {
				m := &list[i]
				texts = append(texts, &m.Content, &m.Reasoning, &m.ToolCalls)
			}
		}
	default:
		texts = append(texts, &r.Target)
	}
	r.PII = pii.Together(texts, mode == "redact", keep)
}
