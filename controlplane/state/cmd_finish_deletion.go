package state

// FinishDeletion records that the files of a deletion are gone. It changes nothing if the
// deletion has changed since.
type FinishDeletion struct {
	Deletion DeletionRef `json:"deletion"`
	// Files and Bytes count what was removed besides the files in Deletion.Remove.
	Files int64 `json:"files"`
	Bytes int64 `json:"bytes"`
}

func init() { register[FinishDeletion](protocol{version: 1, since: 1}) }

func (FinishDeletion) Kind() string { return "finish_deletion" }

func (FinishDeletion) object() string { return "" }

func (FinishDeletion) within(View) error { return nil }

func (c FinishDeletion) apply(m *mutation) (Result, error) {
	have := m.deletion(c.Deletion.Kind, c.Deletion.ID)
	if have == nil || have.Index != c.Deletion.Index || !have.Pending {
		return Result{}, nil
	}
	d := *have
	d.Files, d.Bytes = c.Files+int64(len(d.Remove)), c.Bytes
	for _, f := range d.Remove {
		d.Bytes += f.Size
	}
	d.Pending, d.Remove, d.Index = false, nil, m.index
	tableDeletions.put(m, &d)
	return Result{Created: true}, nil
}

// ForgetDeletions removes the records of finished deletions.
type ForgetDeletions struct {
	Deletions []DeletionRef `json:"deletions"`
}

func init() { register[ForgetDeletions](protocol{version: 1, since: 1}) }

func (ForgetDeletions) Kind() string { return "forget_deletions" }

func (ForgetDeletions) object() string { return "" }

func (ForgetDeletions) within(View) error { return nil }

func (c ForgetDeletions) apply(m *mutation) (Result, error) {
	for _, ref := range c.Deletions {
		if d := m.deletion(ref.Kind, ref.ID); d != nil && d.Index == ref.Index && !d.Pending {
			tableDeletions.remove(m, d)
		}
	}
	return Result{}, nil
}
