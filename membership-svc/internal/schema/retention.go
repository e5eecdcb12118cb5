package schema

import (
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/expr"
)

// prepareRetention validates an action that changes the retention policy of n, or the column that the
// policy uses.
func prepareRetention(n *catalog.Collection, a *catalog.Action) error {
	var col *catalog.Column
	if n.Retention != nil && n.Retention.Column != 0 {
		col = n.Column(n.Retention.Column)
	}
	switch {
	case col != nil && a.DropColumn == col.ID:
		what := "column " + expr.QuoteIdent(col.Name) + " of " + describeCollection(n)
		return stillUsed(what+" because other objects depend on it", []string{"retention policy " + n.Retention.Name + " depends on " + what})
	case col != nil && a.SetType != nil && a.SetType.Column == col.ID:
		return catalog.CheckRetentionType(col.Name, a.SetType.Type)
	}
	return checkRetention(n, a.SetRetention)
}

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
