package redisimport

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"strings"
	"testing"
)

// answering returns a connection that delivers answer regardless of the commands sent.
func answering(t *testing.T, answer string) *conn {
	near, far := net.Pipe()
	t.Cleanup(func() { near.Close() })
	go io.Copy(io.Discard, far)
	return &conn{socket: near, in: bufio.NewReader(strings.NewReader(answer))}
}

func TestTheSourceChoosesNoKeyspace(t *testing.T) {
	const info = "# Keyspace\r\ndbbilling.invoices:keys=1\r\n"
	im := &importer{from: answering(t, fmt.Sprintf("$%d\r\n%s\r\n", len(info), info))}
	if all, err := im.listDatabases(); err == nil || !strings.Contains(err.Error(), "not a number") {
		t.Errorf("got %q, %v", all, err)
	}
}

func TestAnEndlessReplyIsGivenUp(t *testing.T) {
	c := answering(t, "*999999999999\r\n"+strings.Repeat(":1\r\n", 100))
	c.replyBudget = 50 * replySize
	if _, err := c.readReply(0); err != errEndless {
		t.Errorf("got %v", err)
	}
}
