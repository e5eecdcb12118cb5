// Package redisdiff sends the same random commands to a redis-server and to a target, and compares
// their replies, keyspace events and contents. It reports each difference with a short command
// history that reproduces it.
//
// Replies must be equal byte for byte, except where Redis's reply is unordered, random or
// time-dependent; see compare.go. NODEDB_TEST_SEED selects different commands, and
// NODEDB_TEST_ROUNDS sets the number of rounds.
//
// # Templates
//
// Commands are generated from the files in the templates directory, one file per group. common.txt
// is part of every group. Each line is a comment (#), a rule, or a template:
//
//	<name> = a | b c       a rule, visible in all files
//	5: GET <string>        a template that is chosen five times as often as one without a weight
//	grow: RPUSH ...        a template that makes an object large; used only in some phases
//
// Rules and templates use this syntax:
//
//	word "a\x00" `lua`     an argument; Go-quoted if it contains spaces or any of <>[](){}|;#
//	<name>                 the rule's expansion; adjacent parts form one argument: "("<score>
//	<=name>                the same, but expanded only once for the whole line
//	<1..9> <bytes 99>      an integer; random bytes, between half and all of the given length
//	<ttl> <serial>         at least a day in seconds, 1000 or more from any other; an increasing number
//	[a b] (a | b c)        optional; alternatives
//	{a b} {a b}*200        repeated 1 to 4 times; repeated 100 to 200 times
//	#{a}                   the same, preceded by the number of resulting arguments
//	A ; B    A ;*200       commands that are sent together; 200 such commands
//
// A prefix on the command name relaxes the comparison: ~ means that the reply is unordered, % that
// its numbers are approximate, and ? that only the reply's type is compared and its events are
// ignored.
//
// A line with a single command is sometimes mutated by dropping, repeating or adding arguments. If
// a mutation could make the reply nondeterministic, add any second command to the line to prevent
// it. Commands must not block for long or make a key expire in the near future.
package redisdiff
