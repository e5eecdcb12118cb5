package ast

// Changes is TOPIC name [AFTER position] in FROM. A change stream is read by a FuncTable that calls CHANGES.
type Changes struct {
	At
	Topic *Name
	After Expr // may be nil
	Alias Alias
}

// LiveSelect is LIVE SELECT.
type LiveSelect struct {
	At
	Query *Select
}

func (*Changes) tableExpr() {}
func (*LiveSelect) stmt()   {}
