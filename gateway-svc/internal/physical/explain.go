package physical

import (
	"slices"
	"strconv"
	"strings"

	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/exec"
	"nodedb.internal/services/sql/expr"
)

// ExplainNode is a node in the output of EXPLAIN, with its properties and inputs.
type ExplainNode struct {
	Name   string
	Props  []ExplainProp
	Inputs []*ExplainNode

	estimate *Estimate // nil if not shown
	actual   *actual   // nil if not shown
	timed    bool      // actual times are shown
}

// ExplainProp is a property of a node. Properties are printed in the order in which they were
// added.
type ExplainProp struct{ Name, Value string }

// Add adds a property unless its value is empty.
func (n *ExplainNode) Add(name, val string) *ExplainNode {
	if val != "" {
		n.Props = append(n.Props, ExplainProp{name, val})
	}
	return n
}

func appendInt(b []byte, n int64) []byte { return strconv.AppendInt(b, n, 10) }

// Explainer collects what EXPLAIN shows.
type Explainer struct {
	Prepared *Prepared
	// Execution, if not nil, supplies the parameter values that determine which shards a read goes
	// to.
	Execution *Execution

	costs, timing bool
	actuals       map[Node]*actual // nil if the plan was not run
}

// describeShards describes the shards that a read goes to.
func (e *Explainer) describeShards(r *Read) string {
	a := &r.Access
	if a.Kind != ByKey && a.Partition == nil {
		if e.Execution == nil {
			return "all"
		}
		return "all " + strconv.Itoa(len(e.Execution.Snapshot.Shards()))
	}
	by := a.Partition
	if a.Kind == ByKey {
		by = a.Parts
	}
	if e.Execution == nil || len(e.Prepared.Subplans) > 0 || probeOf(by) != nil {
		return "by " + partText(by)
	}
	var vshards []uint16
	if a.Kind == ByKey {
		keys, err := a.Keys(e.Execution, r.Coll)
		if err != nil {
			return "by " + partText(by)
		}
		for _, k := range keys {
			vshards = append(vshards, k.VShard)
		}
	} else {
		var err error
		if vshards, _, err = a.vshards(e.Execution, r.Coll); err != nil {
			return "by " + partText(by)
		}
	}
	var ids []int
	for _, v := range vshards {
		if s := e.Execution.Snapshot.ShardOf(v); s != nil && !slices.Contains(ids, int(s.ID)) {
			ids = append(ids, int(s.ID))
		}
	}
	slices.Sort(ids)
	var out []string
	for _, id := range ids {
		out = append(out, strconv.Itoa(id))
	}
	if len(out) == 0 {
		return "none"
	}
	return strings.Join(out, ", ")
}

func (OneRow) Explain(*Explainer) *ExplainNode { return &ExplainNode{Name: "one row"} }

// Explain describes the node.
func (n *Values) Explain(*Explainer) *ExplainNode {
	return (&ExplainNode{Name: "values"}).Add("rows", strconv.Itoa(len(n.Rows)))
}

// Explain describes the node.
func (n *SetFunc) Explain(e *Explainer) *ExplainNode {
	x := (&ExplainNode{Name: "set function"}).Add("call", strings.Join(n.Names, ", "))
	if _, one := n.Input.(OneRow); !one {
		x.Inputs = e.explainNodes(n.Input)
	}
	return x
}

// Explain describes the node.
func (n *Filter) Explain(e *Explainer) *ExplainNode {
	return (&ExplainNode{Name: "filter", Inputs: e.explainNodes(n.Input)}).Add("filter", n.Text)
}

// Explain describes the input, because a projection has no line of its own.
func (n *Project) Explain(e *Explainer) *ExplainNode {
	if _, one := n.Input.(OneRow); one {
		return &ExplainNode{Name: "result"}
	}
	return e.explainNode(n.Input)
}

// Explain describes the node.
func (n *Group) Explain(e *Explainer) *ExplainNode {
	name := "aggregate"
	if n.Mode == exec.Final {
		name = "merge aggregates"
	}
	by := n.By
	if n.Sets != nil {
		by = nil
	}
	for _, without := range n.Sets {
		set := slices.Clone(n.By[:len(n.By)-1])
		for _, at := range slices.Backward(without) {
			set = slices.Delete(set, at, at+1)
		}
		by = append(by, "("+strings.Join(set, ", ")+")")
	}
	return (&ExplainNode{Name: name, Inputs: e.explainNodes(n.Input)}).
		Add("group by", strings.Join(by, ", ")).Add("aggregates", strings.Join(n.Calls, ", "))
}

// Explain describes the node.
func (n *Window) Explain(e *Explainer) *ExplainNode {
	return (&ExplainNode{Name: "window", Inputs: e.explainNodes(n.Input)}).Add("functions", strings.Join(n.Calls, ", "))
}

// Explain describes the node.
func (n *Sort) Explain(e *Explainer) *ExplainNode {
	name := "sort"
	if n.Limit != nil {
		name = "top-k"
	}
	return (&ExplainNode{Name: name, Inputs: e.explainNodes(n.Input)}).Add("order by", strings.Join(n.Text, ", "))
}

// Explain describes the node.
func (n *Limit) Explain(e *Explainer) *ExplainNode {
	return &ExplainNode{Name: "limit", Inputs: e.explainNodes(n.Input)}
}

// Explain describes the node.
func (n *Distinct) Explain(e *Explainer) *ExplainNode {
	if n.Count != nil {
		return &ExplainNode{Name: "first of each", Inputs: e.explainNodes(n.Input)}
	}
	return &ExplainNode{Name: "distinct", Inputs: e.explainNodes(n.Input)}
}

// Explain describes the node.
func (n *Union) Explain(e *Explainer) *ExplainNode {
	return &ExplainNode{Name: "append", Inputs: e.explainNodes(n.Inputs...)}
}

// Explain describes the node.
func (n *SetOp) Explain(e *Explainer) *ExplainNode {
	name := "intersect"
	if n.Except {
		name = "except"
	}
	if n.All {
		name += " all"
	}
	return &ExplainNode{Name: name, Inputs: e.explainNodes(n.Left, n.Right)}
}

// Explain describes the node.
func (n *CTERead) Explain(*Explainer) *ExplainNode {
	return (&ExplainNode{Name: "CTE scan"}).Add("on", n.Name)
}

// Explain describes the node.
func (n *VirtualRead) Explain(*Explainer) *ExplainNode {
	return (&ExplainNode{Name: "catalog scan"}).Add("on", n.Name).Add("filter", n.Text)
}

// Explain describes the node.
func (j *HashJoin) Explain(e *Explainer) *ExplainNode {
	return j.addJoinDetails(&ExplainNode{Name: "hash join", Inputs: e.explainNodes(j.Left, j.Right)})
}

func (j *HashJoin) addJoinDetails(n *ExplainNode) *ExplainNode {
	kind := j.Kind.String()
	if j.Single {
		kind = "single"
	} else if j.NotIn {
		kind = "not in"
	}
	return n.Add("kind", kind).Add("on", j.Text).Add("filter", j.OnText)
}

// Explain describes the node.
func (j *LoopJoin) Explain(e *Explainer) *ExplainNode {
	name := "nested loop"
	if j.Lateral {
		name = "lateral join"
	}
	return (&ExplainNode{Name: name, Inputs: e.explainNodes(j.Left, j.Right)}).Add("kind", j.Kind.String()).Add("on", j.OnText)
}

// Explain describes the node.
func (r *Read) Explain(e *Explainer) *ExplainNode {
	name := [...]string{AllRows: "scan", ByKey: "point get", ByKeyRange: "range scan", ByIndex: "index lookup"}[r.Access.Kind]
	if r.Access.Reverse {
		name += " backward"
	}
	x := (&ExplainNode{Name: name}).Add("on", r.Coll.Name)
	if r.Search != nil && r.Access.Kind != ByKey {
		x = r.explainSearch(name)
	} else if r.Access.Kind == ByIndex {
		x.Add("index", r.Access.Index.Name).Add("using", r.Access.Index.Method)
	}
	if r.Selection != nil {
		r.Selection.Explain(x)
	}
	x.Add("key", r.Access.Text())
	x.Add("shards", e.describeShards(r))
	x.Add("filter", textOf(r.Source.Filter))
	if a := r.Source.Aggregate; a != nil {
		var by []string
		for _, g := range a.GroupBy {
			by = append(by, textOf(g))
		}
		x.Add("partial group by", strings.Join(by, ", "))
		var calls []string
		for i := range a.Calls {
			calls = append(calls, AggText(&a.Calls[i]))
		}
		x.Add("partial aggregates", strings.Join(calls, ", "))
	}
	if r.Source.OrderBy != nil {
		var by []string
		for _, k := range r.Source.OrderBy {
			by = append(by, KeyText(k))
		}
		x.Add("order by", strings.Join(by, ", "))
	}
	if r.Merge != nil {
		x.Add("merge", "ordered")
	}
	if r.Limit != nil {
		x.Add("limit", "per shard")
	}
	if r.Top != nil {
		x.Add("limit", "per key")
	}
	if r.Source.Lock != plan.NoLock {
		x.Add("lock", LockText(r.Source.Lock))
	}
	return x
}

// ExprText renders an expression, and returns "" for nil.
func ExprText(e expr.Expr) string { return textOf(e) }

func LockText(m plan.LockMode) string {
	return [...]string{"", "for key share", "for share", "for no key update", "for update"}[m]
}

// KeyText renders a sort key.
func KeyText(k expr.SortKey) string {
	s := textOf(k.X)
	if k.Desc {
		s += " DESC"
	}
	if k.NullsFirst != k.Desc {
		s += map[bool]string{true: " NULLS FIRST", false: " NULLS LAST"}[k.NullsFirst]
	}
	return s
}

// AggText renders an aggregate call.
func AggText(c *expr.AggCall) string {
	name := "aggregate"
	if c.Steps != nil {
		name = c.Steps.Name
	} else if f := expr.Lookup(c.Func); f != nil {
		name = f.Name
	}
	var args []string
	for _, a := range c.Args {
		args = append(args, textOf(a))
	}
	if len(args) == 0 {
		args = []string{"*"}
	}
	s := name + "("
	if c.Distinct {
		s += "DISTINCT "
	}
	return s + strings.Join(args, ", ") + ")"
}

func partText(ps []Part) string {
	var s []string
	for i := range ps {
		s = append(s, ps[i].Name)
	}
	return strings.Join(s, ", ")
}

func (a *Access) Text() string {
	if a.Items != nil {
		return a.Items.text()
	}
	all := []string{a.Range.text()}
	for i := range a.Or {
		all = append(all, a.Or[i].text())
	}
	return strings.Join(slices.Compact(all), " OR ")
}

func (a *Range) text() string {
	var s []string
	for i := range a.Parts {
		p := &a.Parts[i]
		switch {
		case p.Probe != nil:
			s = append(s, p.Name+" = each key")
		case p.Array != nil:
			s = append(s, p.Name+" = ANY")
		case len(p.Vals) == 1:
			s = append(s, p.Name+" =")
		default:
			s = append(s, p.Name+" IN "+strconv.Itoa(len(p.Vals)))
		}
	}
	if a.Bounded && a.Lower == nil && a.Upper == nil {
		s = append(s, a.Next.Name+" IS NOT NULL")
	}
	if a.Lower != nil {
		s = append(s, a.Next.Name+map[bool]string{true: " >=", false: " >"}[a.Lower.Inclusive])
	}
	if a.Upper != nil {
		s = append(s, a.Next.Name+map[bool]string{true: " <=", false: " <"}[a.Upper.Inclusive])
	}
	return strings.Join(s, ", ")
}

func (e *Explainer) explainNodes(ns ...Node) []*ExplainNode {
	out := make([]*ExplainNode, len(ns))
	for i, n := range ns {
		out[i] = e.explainNode(n)
	}
	return out
}
