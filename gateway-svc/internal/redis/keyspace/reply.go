package keyspace

import "nodedb.internal/services/redis/resp"

func errorReply(text string) []byte {
	var w resp.Writer
	w.Error(text)
	return w.Buf
}

// failure returns the reply to a command that has failed with err.
func failure(err error) []byte { return errorReply(resp.Failure(err)) }

// elements returns the replies within an array; none if it is something else.
func elements(reply []byte) (all [][]byte) {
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

// text returns what a reply says that is a string or a number.
func text(reply []byte) []byte {
	t, _, _ := resp.Next(reply)
	return t.Text
}

// number returns a reply that is an integer, or a string of one; else 0.
func number(reply []byte) int64 {
	n, _ := resp.ParseInt(text(reply))
	return n
}
