package ast

// CreateWithWebhook is a CREATE CHANGE STREAM or CREATE TOPIC that has webhook_* options. Create is the
// statement without them.
type CreateWithWebhook struct {
	At
	Create  Stmt
	Source  Name
	Options []Option
}

// DropDeadLetters is DROP DEAD LETTERS OF {TRIGGER | CONSUMER GROUP} name ON source [AT 'position', ...].
type DropDeadLetters struct {
	At
	OfTrigger bool
	Consumer  string
	Source    Name
	Positions []string // nil means all
}

func (*CreateWithWebhook) stmt() {}
func (*DropDeadLetters) stmt()   {}
