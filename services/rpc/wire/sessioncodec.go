package wire

import (
	"encoding/binary"
	"maps"
	"slices"
)

type sessionForm struct {
	ID             []byte
	User           string
	Database       string
	PID            int32
	RemoteAddr     string
	Settings       []byte
	Failed         bool
	Block          uint8
	Changes        []byte
	Generation     uint64
	SequenceValues []byte
	UserID         uint32
	Receipt        string
}

func packSession(s *Session) []byte {
	if s == nil {
		return nil
	}
	return marshal(nil, &sessionForm{
		ID: packID(s.ID), User: s.User, Database: s.Database, PID: s.PID, RemoteAddr: s.RemoteAddr,
		Settings: packSettings(s.Settings), Failed: s.Failed, Block: uint8(s.Block), Changes: packChanges(s.Changes),
		Generation: s.Generation, SequenceValues: packDrawn(s.SequenceValues), UserID: s.UserID, Receipt: s.Receipt,
	})
}

func (f *fields) unpackSession(p []byte) *Session {
	if len(p) == 0 {
		return nil
	}
	var w sessionForm
	if err := unmarshal(p, &w); err != nil {
		return keepFirstError[*Session](f, nil, err)
	}
	if w.Block > uint8(ImplicitBlock) {
		return keepFirstError[*Session](f, nil, malformedError("transaction block %d", w.Block))
	}
	return &Session{
		ID: f.unpackID(w.ID), User: w.User, Database: w.Database, PID: w.PID, RemoteAddr: w.RemoteAddr,
		Settings: f.unpackSettings(w.Settings), Failed: w.Failed, Block: TxnBlock(w.Block), Changes: f.unpackSettingChanges(w.Changes),
		Generation: w.Generation, SequenceValues: f.unpackSequenceValues(w.SequenceValues), UserID: w.UserID, Receipt: w.Receipt,
	}
}

func packDrawn(all []SequenceValue) []byte {
	return packList(all, func(dst []byte, d SequenceValue) []byte {
		return binary.AppendVarint(binary.AppendUvarint(dst, uint64(d.Sequence)), d.Value)
	})
}

func (f *fields) unpackSequenceValues(p []byte) []SequenceValue {
	all, err := unpackList(p, 2, func(r *reader) SequenceValue {
		return SequenceValue{Sequence: uint32(r.UpTo(1<<32 - 1)), Value: r.Varint()}
	})
	return keepFirstError(f, all, err)
}

// packSettings writes the names in order, so that equal maps yield equal bytes.
func packSettings(m map[string]string) []byte {
	return packList(slices.Sorted(maps.Keys(m)), func(dst []byte, k string) []byte {
		return appendString(appendString(dst, k), m[k])
	})
}

func (f *fields) unpackSettings(p []byte) map[string]string {
	type setting struct{ name, value string }
	all, err := unpackList(p, 2, func(r *reader) setting { return setting{r.readString(), r.readString()} })
	keepFirstError(f, all, err)
	if len(all) == 0 || err != nil {
		return nil
	}
	m := make(map[string]string, len(all))
	for _, s := range all {
		m[s.name] = s.value
	}
	return m
}

func packChanges(all []SettingChange) []byte {
	optional := func(dst []byte, s *string) []byte {
		if s == nil {
			return appendBool(dst, false)
		}
		return appendString(appendBool(dst, true), *s)
	}
	return packList(all, func(dst []byte, c SettingChange) []byte {
		return optional(optional(appendString(dst, c.Name), c.Before), c.After)
	})
}

func (f *fields) unpackSettingChanges(p []byte) []SettingChange {
	optional := func(r *reader) *string {
		if !r.readBool() {
			return nil
		}
		s := r.readString()
		return &s
	}
	all, err := unpackList(p, 3, func(r *reader) SettingChange {
		return SettingChange{Name: r.readString(), Before: optional(r), After: optional(r)}
	})
	return keepFirstError(f, all, err)
}

type preparedForm struct {
	Name       string
	SQL        string
	ParamTypes []byte
	FromSQL    bool
}

func packPrepared(p *PreparedStatement) []byte {
	if p == nil {
		return nil
	}
	return marshal(nil, &preparedForm{Name: p.Name, SQL: p.SQL, ParamTypes: packUint32s(p.ParamTypes), FromSQL: p.FromSQL})
}

func (f *fields) unpackPrepared(p []byte) *PreparedStatement {
	if len(p) == 0 {
		return nil
	}
	var w preparedForm
	if err := unmarshal(p, &w); err != nil {
		return keepFirstError[*PreparedStatement](f, nil, err)
	}
	return &PreparedStatement{Name: w.Name, SQL: w.SQL, ParamTypes: f.unpackUint32s(w.ParamTypes), FromSQL: w.FromSQL}
}

type keptForm struct{ Statements, Cursors []byte }

func packKept(k *SessionObjects) []byte {
	if k == nil {
		return nil
	}
	return marshal(nil, &keptForm{
		Statements: packList(k.Statements, func(dst []byte, s StatementInfo) []byte {
			dst = appendBytes(appendString(appendString(dst, s.Name), s.Text), packUint32s(s.Params))
			return binary.AppendUvarint(binary.AppendVarint(appendBool(dst, s.FromSQL), s.Since), s.Runs)
		}),
		Cursors: packList(k.Cursors, func(dst []byte, c CursorInfo) []byte {
			dst = appendString(appendString(dst, c.Name), c.Text)
			return binary.AppendVarint(appendBool(appendBool(dst, c.Hold), c.Binary), c.Since)
		}),
	})
}

func (f *fields) unpackSessionObjects(p []byte) *SessionObjects {
	if len(p) == 0 {
		return nil
	}
	var w keptForm
	if err := unmarshal(p, &w); err != nil {
		return keepFirstError[*SessionObjects](f, nil, err)
	}
	statements, err := unpackList(w.Statements, 6, func(r *reader) StatementInfo {
		return StatementInfo{
			Name: r.readString(), Text: r.readString(), Params: f.unpackUint32s(r.Bytes()), FromSQL: r.readBool(), Since: r.Varint(), Runs: r.Uvarint(),
		}
	})
	keepFirstError(f, statements, err)
	cursors, err := unpackList(w.Cursors, 5, func(r *reader) CursorInfo {
		return CursorInfo{Name: r.readString(), Text: r.readString(), Hold: r.readBool(), Binary: r.readBool(), Since: r.Varint()}
	})
	return &SessionObjects{Statements: statements, Cursors: keepFirstError(f, cursors, err)}
}
