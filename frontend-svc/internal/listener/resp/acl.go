package resp

import (
	"slices"
	"strings"

	"nodedb.internal/services/auth/security"
	"nodedb.internal/services/redis/keyspace/command"
	"nodedb.internal/services/schema/catalog"
)

// userNamed maps a user name given by a client to a role name.
func (c *conn) userNamed(arg []byte) string {
	if string(arg) == "default" {
		return c.listener.defaultUser
	}
	return truncateArg(arg)
}

func (c *conn) whoAmI([][]byte) {
	if c.resolveTarget(&c.db); c.db.role != nil {
		c.w.String(c.db.role.Name)
	} else {
		c.w.String(c.user.Name)
	}
}

// visibleUsers returns the login roles that the current user can see: all of them for a superuser,
// otherwise the roles whose privileges the user inherits.
func (c *conn) visibleUsers() (all []*security.Role) {
	c.resolveTarget(&c.db)
	rights := c.listener.Logins.Privileges(c.db.snap)
	for _, u := range c.db.snap.Users() {
		if role := rights.Role(u.Name); role != nil && !role.NoLogin && c.db.role.Inherits(role.ID) {
			all = append(all, role)
		}
	}
	slices.SortFunc(all, func(a, b *security.Role) int { return strings.Compare(a.Name, b.Name) })
	return all
}

// aclRules describes, in Redis ACL syntax, whether a role may log in and which commands it may run in
// the selected keyspace.
func (c *conn) aclRules(role *security.Role) (state, commands string) {
	rights := c.listener.Logins.Privileges(c.db.snap)
	if state = "on"; rights.DeniedUser(role) != nil {
		state = "off"
	}
	var has catalog.Privileges
	if role.Superuser {
		has = ^has
	} else if c.db.queues != nil {
		has = privileges(rights, c.db.snap, role, c.db.space)
	}
	lacks := commandNames(func(s *command.Spec) bool { return s.Does.RequiredPrivileges()&^has != 0 })
	return state, strings.Join(append([]string{"+@all"}, lacks...), " -")
}

func (c *conn) aclUsers([][]byte) {
	var names []string
	for _, role := range c.visibleUsers() {
		names = append(names, role.Name)
	}
	c.writeStringArray(names...)
}

func (c *conn) aclList([][]byte) {
	var lines []string
	for _, role := range c.visibleUsers() {
		state, commands := c.aclRules(role)
		lines = append(lines, "user "+role.Name+" "+state+" ~* &* "+commands)
	}
	c.writeStringArray(lines...)
}

func (c *conn) aclGetUser(args [][]byte) {
	all := c.visibleUsers()
	i := slices.IndexFunc(all, func(r *security.Role) bool { return r.Name == c.userNamed(args[2]) })
	if i < 0 {
		c.w.Null()
		return
	}
	state, commands := c.aclRules(all[i])
	c.w.Map(6)
	c.w.String("flags")
	c.w.Set(1)
	c.writeStrings(state, "passwords")
	c.w.Array(0) // only password verifiers are stored
	c.writeStrings("commands", commands, "keys", "~*", "channels", "&*", "selectors")
	c.w.Array(0)
}

func (c *conn) aclCat(args [][]byte) {
	if len(args) == 2 {
		all := map[string]bool{}
		for _, s := range described() {
			for _, category := range categoriesOf(s) {
				all[category] = true
			}
		}
		c.writeStringArray(sortedTrueKeys(all)...)
		return
	}
	category := strings.ToLower(truncateArg(args[2]))
	switch names := commandNames(func(s *command.Spec) bool { return slices.Contains(categoriesOf(s), category) }); {
	case len(args) > 3:
		c.w.Error(command.WrongArity("acl|cat"))
	case len(names) == 0:
		c.w.Error("ERR Unknown category '" + truncateArg(args[2]) + "'")
	default:
		c.writeStringArray(names...)
	}
}
