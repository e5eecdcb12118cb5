package executor

import (
	"context"
	"strings"

	"nodedb.internal/gateway-svc/internal/settings"
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/gateway-svc/internal/txn"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/sql/value"
)

// runSet runs SET.
func (x *execution) runSet(s *ast.SetVar) error {
	x.res.Tag = "SET"
	local := s.Scope == ast.SetLocal
	if local && x.block == nil {
		x.warn(dberr.NoActiveTransaction, "SET LOCAL can only be used in transaction blocks")
	}
	if s.FromNow {
		return nil
	}
	if s.Default {
		return x.resetToDefault(s.Name, local)
	}
	if settings.Lookup(s.Name) == nil && !settings.Custom(s.Name) {
		return settings.Unknown(s.Name)
	}
	val, err := settings.Text(s)
	if err != nil {
		return err
	}
	switch s.Name {
	case "transaction_isolation", "transaction_read_only", "transaction_deferrable":
		return x.setInBlock(s.Name, val)
	}
	if err = x.view.SetSetting(s.Name, val, local); err == nil && strings.EqualFold(s.Name, replicationRoleSetting) {
		x.warnOfForeignKeys()
	}
	return err
}

// resetToDefault resets a setting to its default.
func (x *execution) resetToDefault(name string, local bool) error {
	if err := x.block.countSettingChange(len(name)); err != nil {
		return err
	}
	p := settings.Lookup(name)
	switch {
	case p == nil && !settings.Custom(name):
		return settings.Unknown(name)
	case isIdentity(name):
		return x.setIdentity(strings.ToLower(name), nil, local)
	case p != nil && !p.Changeable():
		_, err := settings.Check(name, "", "")
		return err
	}
	if err := x.maySet(name); err != nil {
		return err
	}
	x.view.assignSetting(name, nil, local)
	return nil
}

// setInBlock runs SET for a setting that is a mode of the current transaction.
func (x *execution) setInBlock(name, val string) error {
	canonical, err := settings.Check(name, "", val)
	if err != nil {
		return err
	}
	m := ast.TxnModes{}
	switch name {
	case "transaction_isolation":
		m.Isolation = ast.ReadCommitted + ast.Isolation(txn.LevelOf(canonical))
		if canonical == readUncommitted {
			m.Isolation = ast.ReadUncommitted
		}
	case "transaction_read_only":
		if m.ReadOnly = ast.No; canonical == "on" {
			m.ReadOnly = ast.Yes
		}
	}
	return x.changeModes(m)
}

// setTransaction runs SET TRANSACTION, and SET SESSION CHARACTERISTICS.
func (x *execution) setTransaction(s *ast.SetTransaction) error {
	x.res.Tag = "SET"
	if s.Snapshot != "" {
		return unsupportedError("SET TRANSACTION SNAPSHOT")
	}
	if !s.Session {
		return x.changeModes(s.Modes)
	}
	o := x.view.beginOptions()
	if err := applyModes(&o, s.Modes); err != nil {
		return err
	}
	if s.Modes.Isolation != ast.IsolationUnset {
		level := [...]string{"", "read uncommitted", "read committed", "repeatable read", "serializable"}[s.Modes.Isolation]
		if err := x.view.SetSetting("default_transaction_isolation", level, false); err != nil {
			return err
		}
	}
	if s.Modes.ReadOnly != ast.Unset {
		v := "off"
		if s.Modes.ReadOnly == ast.Yes {
			v = "on"
		}
		return x.view.SetSetting("default_transaction_read_only", v, false)
	}
	return nil
}

func (x *execution) changeModes(m ast.TxnModes) error {
	b := x.block
	if b == nil {
		x.warn(dberr.NoActiveTransaction, "SET TRANSACTION can only be used in transaction blocks")
		return nil
	}
	b.mu.Lock()
	o := b.options
	b.mu.Unlock()
	if err := applyModes(&o, m); err != nil {
		return err
	}
	return b.setOptions(o)
}

// runReset runs RESET.
func (x *execution) runReset(s *ast.Reset) error {
	x.res.Tag = "RESET"
	if s.All {
		x.resetAll()
		return nil
	}
	return x.resetToDefault(s.Name, false)
}

func (x *execution) resetAll() {
	for name := range x.view.current {
		if name == wire.Listening || name == roleSetting || name == superuserSetting {
			continue
		}
		if p := settings.Lookup(name); p == nil || p.Changeable() {
			x.view.assignSetting(name, nil, false)
		}
	}
}

// runDiscard runs DISCARD.
func (x *execution) runDiscard(ctx context.Context, s *ast.Discard) error {
	if s.What == "ALL" || s.What == "SEQUENCES" {
		x.res.SequencesChanged, x.res.SequenceValues = true, nil
	}
	if s.What == "ALL" {
		if err := x.requireNoBlock("DISCARD ALL"); err != nil {
			return err
		}
		if err := x.setIdentity(authorizationSetting, nil, false); err != nil {
			return err
		}
		x.resetAll()
		x.listenTo(nil)
		if err := x.view.UnlockAll(ctx); err != nil {
			return err
		}
		x.res.Session = append(x.res.Session, rpcclient.SessionAction{CloseAll: true}, rpcclient.SessionAction{DeallocateAll: true})
	}
	if s.What == "ALL" || s.What == "TEMP" {
		if err := x.discardTemp(ctx); err != nil {
			return err
		}
	}
	return x.setTag("DISCARD " + s.What)
}

func textColumn(name string) rpcclient.Column {
	return rpcclient.Column{Name: name, Type: value.Of(value.Text)}
}

// showColumns returns the result columns of SHOW.
func showColumns(s *ast.Show) []rpcclient.Column {
	if s.All {
		return []rpcclient.Column{textColumn("name"), textColumn("setting"), textColumn("description")}
	}
	if p := settings.Lookup(s.Name); p != nil {
		return []rpcclient.Column{textColumn(p.Name)}
	}
	return []rpcclient.Column{textColumn(s.Name)}
}

// runShow runs SHOW.
func (x *execution) runShow(s *ast.Show) error {
	t := newTable(showColumns(s)...)
	if s.All {
		for _, p := range settings.All() {
			v, _ := x.view.Setting(p.Name)
			t.add(p.Name, v, p.Short)
		}
	} else {
		v, ok := x.view.Setting(s.Name)
		if !ok {
			return settings.Unknown(s.Name)
		}
		t.add(v)
	}
	return x.sendTable(t, "SHOW")
}
