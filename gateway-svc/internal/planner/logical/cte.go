package logical

// CTE is a bound query of a WITH clause.
type CTE struct {
	Name string
	Rel  Rel // the query; a single reader uses it in place
	Uses int // how many times the statement reads it
	// Number is the position of a shared query in Prepared.CTEs, or -1 until it is
	// lowered. A shared query runs once per execution.
	Number           int
	Materialized     bool      // declared MATERIALIZED
	NotMaterialized  bool      // declared NOT MATERIALIZED
	Correlated       bool      // refers to an outer query
	MentionedColumns ColumnSet // caches the columns that the query mentions
	Locks            bool      // the query locks rows
	Volatile         bool      // the query calls a volatile function
	Lazy             bool      // the query is shared, and runs only as far as a reader needs
}

// IsInlined reports whether the CTE's query is planned in place of the reference to it, instead of
// being materialized.
func (c *CTE) IsInlined() bool { return (c.Uses == 1 && !c.Materialized) || c.NotMaterialized }

// IsTransparent reports whether the optimizer may push conditions, orderings and limits from the
// CTE's only reader into its query.
func (c *CTE) IsTransparent() bool { return c.Uses == 1 && c.IsInlined() && !c.Volatile }

// InlineCTE returns the CTE's query, projected to the column IDs of the reference r.
func InlineCTE(r *CTERead) Rel {
	p := &Project{Input: r.CTE.Rel, Out: r.Out}
	cols := r.CTE.Rel.Columns()
	for i := range cols {
		p.Exprs = append(p.Exprs, cols[i].Ref())
	}
	return p
}
