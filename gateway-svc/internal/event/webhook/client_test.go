package webhook

import (
	"errors"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"nodedb.internal/services/schema/catalog"
)

// The expected signature is the test vector that the libraries of Standard Webhooks share.
func TestSignature(t *testing.T) {
	const secret, want = "whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw", "v1,g0hM9SsE+OTPJTGt/tmIKtSyZlE3uFJELVlNIOLJ1OE="
	for secrets, want := range map[string]string{secret: want, secret + " " + secret: want + " " + want} {
		keys, err := (&catalog.Webhook{Secret: secrets}).Keys()
		if got := sign(keys, "msg_p5jXN8AQM9LWM0D4loKWxJek", "1614265330", []byte(`{"test": 2432232314}`)); got != want || err != nil {
			t.Errorf("got %s, %v, want %s", got, err, want)
		}
	}
}

func postTo(t *testing.T, allow, url string) error {
	t.Helper()
	list, err := ParseAllowList(allow)
	if err != nil {
		t.Fatal(err)
	}
	client := newHTTPClient(list)
	defer client.CloseIdleConnections()
	return post(t.Context(), client, &catalog.Webhook{URL: url}, "id", nil, time.Now())
}

// The name localhost passes the check of the URL, so only the check of the resolved address can refuse it.
func TestDialerChecksTheResolvedAddress(t *testing.T) {
	var connections atomic.Int32
	s := httptest.NewUnstartedServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	s.Config.ConnState = func(net.Conn, http.ConnState) { connections.Add(1) }
	s.Start()
	defer s.Close()
	address := s.Listener.Addr().String()
	_, port, _ := net.SplitHostPort(address)
	for _, allow := range []string{"", "localhost:" + port, "*:" + port} {
		if err := postTo(t, allow, "http://localhost:"+port); !errors.Is(err, errNotAllowed) || connections.Load() > 0 {
			t.Errorf("%q: got %v, and the receiver saw %d connections", allow, err, connections.Load())
		}
	}
	if err := postTo(t, address, "http://localhost:"+port); err != nil {
		t.Errorf("the listed address: %v", err)
	}
}

func TestErrorsQuoteNeitherTheURLNorTheResponse(t *testing.T) {
	garbled := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		conn, _, _ := http.NewResponseController(w).Hijack()
		conn.Write([]byte("token of another protocol\r\n"))
		conn.Close()
	}))
	defer garbled.Close()
	untrusted := httptest.NewTLSServer(http.NotFoundHandler())
	defer untrusted.Close()
	for s, want := range map[*httptest.Server]string{garbled: "valid HTTP response", untrusted: "not trusted"} {
		err := postTo(t, s.Listener.Addr().String(), s.URL+"/token")
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "token") {
			t.Errorf("got %v, want an error with %q", err, want)
		}
	}
}
