package command

import "strconv"

func init() {
	registerCommands("connection", []Spec{
		{Name: "ping", Arity: -1, Run: ping, Summary: "Answers PONG, or with its argument."},
		{Name: "echo", Arity: 2, Run: func(c *Call) { c.Bulk(c.Args[1]) }, Summary: "Answers with its argument."},
	})
	registerCommands("server", []Spec{
		{Name: "time", Arity: 1, Run: timeCommand, Summary: "Returns the server time that key expiry uses."},
	})
}

func ping(c *Call) {
	switch len(c.Args) {
	case 1:
		c.Status("PONG")
	case 2:
		c.Bulk(c.Args[1])
	default:
		c.Error(WrongArity("ping"))
	}
}

func timeCommand(c *Call) {
	now := c.DB.Now()
	c.Array(2)
	c.String(strconv.FormatInt(now/1000, 10))
	c.String(strconv.FormatInt(now%1000*1000, 10))
}
