package schema

import "nodedb.internal/services/schema/catalog"

// checkRetention validates the retention policy that a collection is to have. p may be nil.
func checkRetention(c *catalog.Collection, p *catalog.RetentionPolicy) error {
	if p == nil {
		return nil
	}
	if err := checkName("retention policy", p.Name); err != nil {
		return err
	}
	return c.CheckRetention(p)
}
