// Package redisdiff sends the same random commands to a redis-server and to a target, and compares
// replies, keyspace events and contents. A difference is reported with a short history that shows it.
//
// Replies must be equal byte for byte, but where Redis leaves order, chance or time open: see judge.go.
// NODEDB_TEST_SEED chooses other commands, NODEDB_TEST_ROUNDS more or fewer.
//
// # Templates
//
// Commands are drawn from the files in templates, one for each group; common.txt is part of every group.
// A line is a comment (#), a rule, or a template:
//
//	<name> = a | b c     a rule, for all files
//	5: GET <string>      a template that is drawn five times as often as one without a number
//	grow: RPUSH ...      one that makes an object large; drawn in some phases only
//
// In both:
//
//	word "a\x00" `lua`   an argument; quoted as in Go if it has spaces or any of <>[](){}|;#
//	<name>               what the rule yields. Parts that touch are one argument: "("<score>
//	<=name>              the same, but drawn once for the whole line
//	<1..9> <bytes 99>    an integer; up to so many bytes, and half of that at least
//	<ttl> <serial>       seconds of a day or more, 1000 apart from all others; a number that grows
//	[a b] (a | b c)      perhaps; one of them
//	{a b} {a b}*200      one to four times; 100 to 200 times
//	#{a}                 the same, after the number of its arguments
//	A ; B   A ;*200      commands that stay together; 200 of them
//
// Before the name of a command, ~ says that its reply has no order, % that its numbers are rounded, and ?
// that only the kind of its reply counts, and not its events.
//
// A line of one command is sometimes spoilt: an argument is dropped, doubled or added. Where that could
// leave its reply open, any second command prevents it. Commands must neither block for long nor let a
// key expire in the near future.
package redisdiff
