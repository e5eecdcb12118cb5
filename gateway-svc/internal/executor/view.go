package executor

import (
	"strings"
	"time"

	"nodedb.internal/gateway-svc/internal/settings"
	"nodedb.internal/gateway-svc/internal/txn"
	"nodedb.internal/services/base/clock"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/charset"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

// sessionView holds the session's state as one statement sees it, together with the settings that
// the statement changes. Only the statement's goroutine may use it.
type sessionView struct {
	x       *execution
	snap    *catalog.Snapshot
	current map[string]string // the session's settings; copied before the first change
	changed map[string]bool   // names of the settings to report in the result
	path    []string
	query   string // the client's statement; x.req is replaced while a routine runs
	// as overrides the session's current user unless it is empty. See AsOwner and
	// GatewayRequest.Own.
	as  string
	env *value.Env
	// restricted is set while the statement runs code that must leave nothing in the session. See
	// asOwnerInBlock.
	restricted bool
	// internal is set while the server runs its own SQL on the schema pg_nodedb_events. See Tx.ExecInternal.
	internal bool
	// edits counts the changes of settings.
	edits int
	// rewrite is set when a column type change turns out to require copying the rows.
	rewrite bool
	// altered is set when the statement has changed the catalog within its block.
	altered bool
}

var _ expr.Session = (*sessionView)(nil)

// settingChange records a change to a setting within a transaction block.
type settingChange struct {
	name  string
	old   *string // nil if the setting had its default
	value *string
	local bool // lasts only until the end of the block
}

func (v *sessionView) init(x *execution) {
	v.x, v.query = x, x.req.SQL
	v.useSnapshot(x.g.deps.Catalog.Current())
	v.current = x.req.Session.Settings
	if !x.req.Own {
		return
	}
	if first := v.snap.RoleByID(catalog.FirstUser); first != nil {
		v.as = first.Name
	}
}

func (v *sessionView) settings() settings.View {
	return settings.View{Session: v.current, Cluster: v.snap.Settings()}
}

// getSetting returns the value of a setting. The name must be in lower case.
func (v *sessionView) getSetting(name string) string {
	s, _ := v.settings().Get(name)
	return s
}

// charset returns the encoding of the client's text.
func (v *sessionView) charset() *charset.Charset {
	if e, _ := charset.Lookup(v.getSetting("client_encoding")); e != nil {
		return e
	}
	return charset.UTF8
}

func (v *sessionView) durationSetting(name string) time.Duration {
	d, _ := settings.Duration(v.getSetting(name))
	return d
}

func (v *sessionView) memorySetting(name string) int64 {
	kb, _ := settings.Memory(v.getSetting(name))
	return kb << 10
}

// beginOptions returns the default modes of a new block.
func (v *sessionView) beginOptions() beginOptions {
	return beginOptions{
		level: v.defaultLevel(), readOnly: v.getSetting("default_transaction_read_only") == "on",
		uncommitted: v.getSetting("default_transaction_isolation") == readUncommitted,
	}
}

func (v *sessionView) defaultLevel() txn.Level {
	return txn.LevelOf(v.getSetting("default_transaction_isolation"))
}

// Database returns the database's name.
func (v *sessionView) Database() string { return v.x.req.Session.Database }

// BackendPID returns the process ID that was reported to the client.
func (v *sessionView) BackendPID() int32 { return v.x.req.Session.PID }

// Query returns the text of the statement that the client sent.
func (v *sessionView) Query() string { return v.query }

// TransactionID returns a number that increases with the transaction's start time.
func (v *sessionView) TransactionID() int64 {
	if b := v.x.block; b != nil {
		return b.began.UnixMicro()
	}
	return clock.Now().UnixMicro()
}

// Setting returns a setting as SHOW prints it.
func (v *sessionView) Setting(name string) (string, bool) {
	lower := strings.ToLower(name)
	switch lower {
	case "transaction_isolation":
		return v.transactionOptions().levelName(), true
	case "transaction_read_only":
		if v.transactionOptions().readOnly {
			return "on", true
		}
		return "off", true
	case slowSetting:
		return v.slowLogThreshold(), true
	case authorizationSetting:
		return v.SessionUser(), true
	case superuserSetting:
		if u := v.x.currentRole(); u != nil && u.Superuser {
			return "on", true
		}
		return "off", true
	}
	return v.settings().Show(name)
}

// transactionOptions returns the modes of the open block, or the defaults if there is none.
func (v *sessionView) transactionOptions() beginOptions {
	b := v.x.block
	if b == nil {
		v.x.s.mu.Lock()
		b = v.x.s.block
		v.x.s.mu.Unlock()
	}
	if b == nil {
		return v.beginOptions()
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.options
}

// SetSetting validates a value and assigns it to a setting.
func (v *sessionView) SetSetting(name, val string, local bool) error {
	if err := v.x.block.countSettingChange(len(name) + len(val)); err != nil {
		return err
	}
	if isIdentity(name) {
		return v.x.setIdentity(strings.ToLower(name), &val, local)
	}
	if err := v.x.maySet(name); err != nil {
		return err
	}
	canonical, err := settings.Check(name, v.getSetting(strings.ToLower(name)), val)
	if err != nil {
		return err
	}
	v.assignSetting(strings.ToLower(name), &canonical, local)
	return nil
}

// maxSettingBytes limits the changes of settings that a block records, which a loop could otherwise
// extend forever. Each counts settingChangeBytes more than its text.
const (
	maxSettingBytes    = 128 << 20
	settingChangeBytes = 100
)

// countSettingChange fails if the block has no room for another change of a setting. b may be nil.
func (b *block) countSettingChange(text int) error {
	if b == nil {
		return nil
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.settingBytes += text + settingChangeBytes; b.settingBytes > maxSettingBytes {
		return dberr.New(dberr.ProgramLimitExceeded, "the transaction has changed settings too often").
			WithHint("The changes of one transaction are limited to %d MB.", maxSettingBytes>>20)
	}
	return nil
}

// assignSetting changes a setting, or resets it if val is nil. In a block, it records the change so that
// it can be undone.
func (v *sessionView) assignSetting(name string, val *string, local bool) {
	b := v.x.block
	if _, known := v.settings().Get(name); !known && val != nil && strings.Contains(name, ".") {
		v.storeSetting(name, new("")) // As in PostgreSQL, a custom setting stays defined after its value is undone.
	}
	if local && b == nil {
		return // The value would end with the statement.
	}
	if b != nil {
		b.mu.Lock()
		b.changes = append(b.changes, settingChange{name, v.sessionValue(name), val, local})
		b.mu.Unlock()
	}
	v.storeSetting(name, val)
}

func (v *sessionView) sessionValue(name string) *string {
	if s, ok := v.current[name]; ok {
		return &s
	}
	return nil
}

func (v *sessionView) storeSetting(name string, val *string) {
	if v.changed == nil {
		v.changed = map[string]bool{}
		own := make(map[string]string, len(v.current)+1)
		for k, s := range v.current {
			own[k] = s
		}
		v.current = own
	}
	v.changed[name] = true
	if val == nil {
		delete(v.current, name)
	} else {
		v.current[name] = *val
	}
	v.path, v.env, v.edits = nil, nil, v.edits+1
}

// finalizeSettings finalizes the settings that changed in a block. A commit keeps the values of SET but not
// of SET LOCAL. A rollback restores the earlier values.
func (v *sessionView) finalizeSettings(b *block, committed bool) {
	b.mu.Lock()
	changes := b.changes
	b.changes = nil
	b.mu.Unlock()
	for _, c := range settingOutcomes(changes) {
		if committed {
			v.storeSetting(c.Name, c.After)
		} else {
			v.storeSetting(c.Name, c.Before)
		}
	}
}

// settingOutcomes returns the value of each changed setting after a rollback and after a commit.
func settingOutcomes(changes []settingChange) (all []wire.SettingChange) {
	at := map[string]int{}
	for _, c := range changes {
		i, seen := at[c.name]
		if !seen {
			i = len(all)
			at[c.name] = i
			all = append(all, wire.SettingChange{Name: c.name, Before: c.old, After: c.old})
		}
		if !c.local {
			all[i].After = c.value
		}
	}
	return all
}

// undoSettings reverts the block's setting changes from the given index on.
func (v *sessionView) undoSettings(b *block, from int) {
	b.mu.Lock()
	changes := b.changes[from:]
	b.changes = b.changes[:from:from]
	b.mu.Unlock()
	for i := len(changes) - 1; i >= 0; i-- {
		v.storeSetting(changes[i].name, changes[i].old)
	}
}

// reportSettings adds the changed settings to the result.
func (v *sessionView) reportSettings() {
	for name := range v.changed {
		if s, ok := v.current[name]; ok {
			if v.x.res.Settings == nil {
				v.x.res.Settings = map[string]string{}
			}
			v.x.res.Settings[name] = s
		} else {
			v.x.res.Unset = append(v.x.res.Unset, name)
		}
	}
	v.x.s.mu.Lock()
	b := v.x.s.block
	v.x.s.mu.Unlock()
	if b != nil {
		b.mu.Lock()
		v.x.res.Changes = settingOutcomes(b.changes)
		b.mu.Unlock()
	}
}

// valueEnv returns the settings that affect the text input and output of values.
func (v *sessionView) valueEnv() *value.Env {
	if v.env == nil {
		env, err := value.NewEnv(v.current)
		if err != nil {
			// The values were validated when they were set, but possibly by a newer release that
			// accepts more.
			v.x.g.log.Warn("a session's settings cannot be read", "error", err)
			env = &value.Env{ExtraFloatDigits: 1}
		}
		v.env = env
	}
	return v.env
}
