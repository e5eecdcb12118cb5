package catalog

// Check is a CHECK constraint: rows for which it is false are refused.
type Check struct {
	ID   ID     `json:"id"`
	Name string `json:"name"`
	Expr Expr   `json:"expr"`
	// State is WriteOnly while old rows are being checked: writers obey the check
	// already, but it may yet be taken back. Empty is Public.
	State   State  `json:"state,omitempty"`
	Comment string `json:"comment,omitempty"`
	// NotValid: rows that are older than the check were not looked at.
	NotValid bool `json:"not_valid,omitempty"`
	// Domain is the one whose new constraint the check holds the rows against, for a moment.
	Domain ID `json:"domain,omitempty"`
}

// Valid reports whether all rows obey the check.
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
		!c.HiddenKey && c.PrimaryKeyName == name
}
