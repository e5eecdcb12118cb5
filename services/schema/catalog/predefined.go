package catalog

import "slices"

// These are the predefined roles, which have no catalog records. All except the last two also exist in
// PostgreSQL, with the same OIDs.
const (
	Monitor         ID = 3373
	ReadAllSettings ID = 3374
	ReadAllStats    ID = 3375
	StatScanTables  ID = 3377
	SignalBackend   ID = 4200
	Checkpoint      ID = 4544
	// DatabaseOwner has one implicit member; see Snapshot.DatabaseOwner.
	DatabaseOwner ID = 6171
	ReadAllData   ID = 6181
	WriteAllData  ID = 6182
	// OwnAllObjects has the owner's privileges on every relation, schema and type. Users upgraded
	// from a release without privileges become its members.
	OwnAllObjects ID = 9100
	// UseWebhooks may define and run webhooks, which make the server send requests to other hosts.
	UseWebhooks ID = 9101
)

// OwnAllObjectsName is the role name of OwnAllObjects.
const OwnAllObjectsName = "pg_own_all_objects"

var predefined = []*User{
	{ID: Checkpoint, Name: "pg_checkpoint", NoLogin: true},
	{ID: DatabaseOwner, Name: "pg_database_owner", NoLogin: true},
	{ID: Monitor, Name: "pg_monitor", NoLogin: true},
	{ID: OwnAllObjects, Name: OwnAllObjectsName, NoLogin: true},
	{ID: ReadAllData, Name: "pg_read_all_data", NoLogin: true},
	{ID: ReadAllSettings, Name: "pg_read_all_settings", NoLogin: true},
	{ID: ReadAllStats, Name: "pg_read_all_stats", NoLogin: true},
	{ID: SignalBackend, Name: "pg_signal_backend", NoLogin: true},
	{ID: StatScanTables, Name: "pg_stat_scan_tables", NoLogin: true},
	{ID: UseWebhooks, Name: "pg_use_webhooks", NoLogin: true},
	{ID: WriteAllData, Name: "pg_write_all_data", NoLogin: true},
}

var predefinedMemberships = []*Membership{
	{Member: Monitor, Role: ReadAllSettings, Grantor: FirstUser},
	{Member: Monitor, Role: ReadAllStats, Grantor: FirstUser},
	{Member: Monitor, Role: StatScanTables, Grantor: FirstUser},
}

// Predefined reports whether the role is built in and has no record.
func (u *User) Predefined() bool {
	return slices.ContainsFunc(predefined, func(p *User) bool { return p.ID == u.ID })
}

// User returns the role with the given name, which may be a predefined role, or nil if there is none.
func (s *Snapshot) User(name string) *User {
	if u := Users.Get(s, name); u != nil {
		return u
	}
	for _, u := range predefined {
		if u.Name == name {
			return u
		}
	}
	return nil
}

// Roles returns the predefined roles, followed by the result of Users.
func (s *Snapshot) Roles() []*User { return slices.Concat(predefined, s.Users()) }

// EachRole yields the same roles as Roles in no particular order, without the cost of sorting them.
func (s *Snapshot) EachRole(yield func(*User) bool) {
	for _, u := range predefined {
		if !yield(u) {
			return
		}
	}
	if t := s.tables[Users.name]; t != nil {
		t.all(func(_ string, u any) bool { return yield(u.(*User)) })
	}
}

// RoleCount returns the number of Roles.
func (s *Snapshot) RoleCount() int {
	if t := s.tables[Users.name]; t != nil {
		return len(predefined) + t.len
	}
	return len(predefined)
}

// RoleByID returns the predefined role or user with the given ID, or nil if there is none.
func (s *Snapshot) RoleByID(id ID) *User {
	for u := range s.EachRole {
		if u.ID == id {
			return u
		}
	}
	return nil
}

// Memberships returns the built-in memberships, followed by those that were granted.
func (s *Snapshot) Memberships() []*Membership {
	return slices.Concat(predefinedMemberships, Memberships.All(s))
}

// HasMemberships reports whether a role that was created is a member of another role or has members.
func (s *Snapshot) HasMemberships(role ID) bool {
	return slices.ContainsFunc(Memberships.unsortedValues(s), func(m *Membership) bool { return m.Member == role || m.Role == role })
}

// OwnerID returns the ID of the owner that a descriptor names. An unknown name means the first
// superuser.
func (s *Snapshot) OwnerID(owner string) ID {
	if u := s.User(owner); u != nil {
		return u.ID
	}
	return FirstUser
}

// DatabaseOwnerSetting is the Setting that names the owner of the database.
const DatabaseOwnerSetting = "database_owner"

// DatabaseOwner returns the name of the database's owner. An empty name means the first superuser.
func (s *Snapshot) DatabaseOwner() string { return s.settings[DatabaseOwnerSetting] }
