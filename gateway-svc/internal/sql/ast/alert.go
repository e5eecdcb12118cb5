package ast

// Alert is the object type of alerts in ALTER, DROP and COMMENT.
const Alert ObjectType = "ALERT"

// CreateAlert is CREATE ALERT.
type CreateAlert struct {
	At
	Name        Name
	IfNotExists bool
	AlertClauses
}

// AlterAlert is ALTER ALERT with PAUSE, RESUME or clauses of the definition.
type AlterAlert struct {
	At
	Name          Name
	IfExists      bool
	Pause, Resume bool
	AlertClauses
}

// AlertClauses is the definition of an alert. A clause that is absent has its zero value.
type AlertClauses struct {
	Rule       *AlertRule
	For, Every string
	// Channels and Webhooks are the actions after THEN. Each webhook is a list of webhook_* options.
	Channels []string
	Webhooks [][]Option
}

// AlertRule is ON table [WHERE ...] WHEN ... [OVER 'interval' [USING column]] [GROUP BY ...].
type AlertRule struct {
	Table       Name
	Where, When Expr
	// Value is a copy of the operand that When compares, or nil if When is not a comparison.
	Value       Expr
	Over, Using string
	GroupBy     []Target
	// Text is the rule as it was written, without ON table.
	Text string
}

func (*CreateAlert) stmt() {}
func (*AlterAlert) stmt()  {}
