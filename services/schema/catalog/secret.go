package catalog

import "slices"

// Withheld replaces a secret in the catalog of a process that does not need it. No password matches
// it.
const Withheld = "********"

// Public returns the record without its secrets.
func (r Record) Public() Record {
	if k := kinds[r.Kind]; k != nil {
		r.Value = k.withoutSecrets(r.Value)
	}
	return r
}

// Secret reports whether the record contains a secret or a withheld secret.
func (r Record) Secret() bool { return !isSameValue(r.Public().Value, r.Value) }

func (k *Kind[V]) withoutSecrets(value any) any {
	if v, ok := value.(*V); ok && k.public != nil {
		return k.public(v)
	}
	return value
}

func (u *User) withoutSecrets() *User {
	if u.SCRAM == "" {
		return u
	}
	n := *u
	n.SCRAM = Withheld
	return &n
}

func (h *RecordLock) withoutSecrets() *RecordLock {
	n := *h
	n.Before = slices.Clone(h.Before)
	for i := range n.Before {
		n.Before[i].Record = n.Before[i].Record.Public()
	}
	return &n
}
