package logical

// CTE is a bound query of a WITH clause.
type CTE struct {
	Name string
	Rel  Rel // the query; a single reader uses it in place
	Uses int // how many times the statement reads it
	// Number is the position of a shared query in Prepared.CTEs, or -1 until it is
	// lowered. A shared query runs once per execution.
	Number          int
	Materialized    bool      // declared MATERIALIZED
	NotMaterialized bool      // declared NOT MATERIALIZED
	Correlated      bool      // refers to an outer query
	Names           ColumnSet // caches the columns that the query mentions
	Locks           bool      // the query locks rows
	Volatile        bool      // the query calls a volatile function
	Lazy            bool      // the query is shared, and runs only as far as a reader needs
}

// IsInlined tells that the CTE's only user reads its query itself.
func (c *CTE) IsInlined() bool { return (c.Uses == 1 && !c.Materialized) || c.NotMaterialized }

// IsTransparent tells that what its user wants may go into the CTE's query.
func (c *CTE) IsTransparent() bool { return c.Uses == 1 && c.IsInlined() && !c.Volatile }

// InlineCTE is the CTE's query under the columns of its use.
func InlineCTE(r *CTERead) Rel {
	p := &Project{Input: r.CTE.Rel, Out: r.Out}
	cols := r.CTE.Rel.Columns()
	for i := range cols {
		p.Exprs = append(p.Exprs, cols[i].Ref())
	}
	return p
}
