package physical

// Explain describes the node.
func (n *Insert) Explain(e *Explainer) *ExplainNode {
	name := "insert"
	if n.Overwrite {
		name = "upsert"
	}
	x := (&ExplainNode{Name: name, Inputs: e.explainNodes(n.Input)}).Add("into", n.Maker.Coll.Name)
	if n.Conflict != nil {
		x.Add("on conflict", map[bool]string{true: "do nothing", false: "do update"}[len(n.Conflict.Set) == 0])
	}
	return x
}

// Explain describes the node.
func (n *BulkUpdate) Explain(e *Explainer) *ExplainNode {
	r := &Read{Coll: n.Coll, Source: n.Update.Source, Access: n.Access}
	x := r.Explain(e)
	x.Name = "update by " + x.Name
	return x
}

// Explain describes the node.
func (n *BulkDelete) Explain(e *Explainer) *ExplainNode {
	r := &Read{Coll: n.Coll, Source: n.Source, Access: n.Access}
	x := r.Explain(e)
	x.Name = "delete by " + x.Name
	return x
}

// Explain describes the node.
func (n *Rewrite) Explain(e *Explainer) *ExplainNode {
	return (&ExplainNode{Name: "update rows", Inputs: e.explainNodes(n.Input)}).Add("of", n.Maker.Coll.Name)
}

// Explain describes the node.
func (n *DeleteKeys) Explain(e *Explainer) *ExplainNode {
	return (&ExplainNode{Name: "delete rows", Inputs: e.explainNodes(n.Input)}).Add("of", n.Coll.Name)
}

// Explain describes the node.
func (n *Truncate) Explain(*Explainer) *ExplainNode {
	x := &ExplainNode{Name: "truncate"}
	for _, c := range n.Colls {
		x.Add("collection", c.Name)
	}
	return x
}
