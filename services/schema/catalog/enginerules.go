package catalog

// engineRules has an engine's own rules for descriptors. Each function may be nil.
type engineRules struct {
	// checkDefinition and checkAction are called for the collections of all engines, so that an
	// engine can also refuse its own fields and actions on other collections.
	checkDefinition func(c *Collection) error
	checkAction     func(c *Collection, a *Action) error
	// checkFeature is called for the engine's own collections.
	checkFeature func(c *Collection, f Feature) error
	// formatOptions returns the options of c as a suffix of its DumpMarker. parseOptions applies such a
	// suffix, which may be empty, and returns false without changing c if it is malformed.
	formatOptions func(c *Collection) string
	parseOptions  func(c *Collection, suffix string) bool
}

// Feature is something that DDL adds to a collection. Its value is how error messages name it.
type Feature string

const (
	FeatureAudit            Feature = "an audit level"
	FeatureColumnChanges    Feature = "other columns, defaults or constraints"
	FeatureColumnPrivileges Feature = "column privileges"
	FeatureForeignKeys      Feature = "foreign keys"
	FeatureIndexes          Feature = "indexes"
	FeatureReferences       Feature = "foreign keys that reference it"
	FeatureRowSecurity      Feature = "row-level security"
)

// CheckFeature returns an error if the rules of the collection's engine forbid a feature. The caller
// still has to check the traits that the feature needs.
func (c *Collection) CheckFeature(f Feature) error {
	if check := c.Engine.row().rules.checkFeature; check != nil {
		return check(c, f)
	}
	return nil
}

// CheckDefinition returns an error if a new collection breaks the rules of an engine.
func (c *Collection) CheckDefinition() error {
	for i := range engines {
		if check := engines[i].rules.checkDefinition; check != nil {
			if err := check(c); err != nil {
				return err
			}
		}
	}
	return nil
}

// CheckAction returns an error if an action of ALTER breaks the rules of an engine.
func (c *Collection) CheckAction(a *Action) error {
	if a.PutTrigger != nil {
		return c.CheckTriggerSupport()
	}
	for i := range engines {
		if check := engines[i].rules.checkAction; check != nil {
			if err := check(c, a); err != nil {
				return err
			}
		}
	}
	return nil
}
