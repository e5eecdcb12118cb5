package catalog

// Check is a CHECK constraint. A row is rejected if the condition is false for it.
type Check struct {
	ID   ID     `json:"id"`
	Name string `json:"name"`
	Expr Expr   `json:"expr"`
	// State is WriteOnly while existing rows are being checked. Writers already enforce the check
	// then, but it may still be rolled back. Empty means Public.
	State   State  `json:"state,omitempty"`
	Comment string `json:"comment,omitempty"`
	// NotValid is true if the rows that predate the check have not been validated.
	NotValid bool `json:"not_valid,omitempty"`
	// Domain is set in a temporary check that validates rows against a new constraint of that
	// domain.
	Domain ID `json:"domain,omitempty"`
}

// Valid reports whether all rows are known to satisfy the check.
func (k *Check) Valid() bool { return !k.NotValid && (k.State == "" || k.State == Public) }

// CheckNamed returns the check of that name, nil if there is none.
func (c *Collection) CheckNamed(name string) *Check {
	for i := range c.Checks {
		if c.Checks[i].Name == name {
			return &c.Checks[i]
		}
	}
	return nil
}

// ForeignKeyNamed returns the foreign key of that name, nil if there is none.
func (c *Collection) ForeignKeyNamed(name string) *ForeignKey {
	for i := range c.ForeignKeys {
		if c.ForeignKeys[i].Name == name {
			return &c.ForeignKeys[i]
		}
	}
	return nil
}

// HasConstraint reports whether a constraint of any kind has the name.
func (c *Collection) HasConstraint(name string) bool {
	ix := c.IndexNamed(name)
	return c.CheckNamed(name) != nil || c.ForeignKeyNamed(name) != nil || ix != nil && ix.Constraint ||
		!c.HiddenKey && c.PrimaryKeyName == name || c.ConstraintTriggerNamed(name) != nil
}
