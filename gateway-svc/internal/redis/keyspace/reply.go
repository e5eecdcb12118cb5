package keyspace

import "nodedb.internal/services/redis/resp"

func errorReply(text string) []byte {
	var w resp.Writer
	w.Error(text)
	return w.Buf
}

// failureReply returns the reply to a command that has failed with err.
func failureReply(err error) []byte { return errorReply(resp.Failure(err)) }

// replyElements returns the elements of an array reply, or nil for any other reply.
func replyElements(reply []byte) (all [][]byte) {
	t, rest, err := resp.Next(reply)
	if err != nil || t.Kind != '*' {
		return nil
	}
	for range t.N {
		var one []byte
		if one, rest, err = resp.Cut(rest); err != nil {
			return nil
		}
		all = append(all, one)
	}
	return all
}

// replyText returns the content of a string or number reply.
func replyText(reply []byte) []byte {
	t, _, _ := resp.Next(reply)
	return t.Text
}

// replyNumber returns the value of a reply that is an integer or a numeric string, and 0 otherwise.
func replyNumber(reply []byte) int64 {
	n, _ := resp.ParseInt(replyText(reply))
	return n
}
