package webhook

import (
	"bytes"
	"cmp"
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"crypto/tls"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"strconv"
	"strings"
	"syscall"
	"time"

	"nodedb.internal/services/schema/catalog"
)

const (
	// requestTimeout is shorter than the lease of a consumer group.
	requestTimeout = 10 * time.Second
	// maxResponse limits the bytes that are read of a response's headers, and of its body.
	maxResponse = 64 << 10
)

// errNotAllowed means that no connection was opened, because the AllowList does not have the destination.
var errNotAllowed = errors.New("--webhook-allow does not list the address of the receiver")

// statusError is a response whose status is not 2xx.
type statusError int

func (s statusError) Error() string {
	return fmt.Sprintf("the receiver responded with status %d", int(s))
}

// isRejection reports whether an error says that the receiver will never accept the request's body.
func isRejection(err error) bool {
	s, _ := errors.AsType[statusError](err)
	return s == http.StatusBadRequest || s == http.StatusRequestEntityTooLarge || s == http.StatusUnprocessableEntity || errors.Is(err, errNotATransition)
}

// newHTTPClient returns a client that connects only to allowed addresses.
func newHTTPClient(allowed AllowList) *http.Client {
	return &http.Client{
		Timeout:       requestTimeout,
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
		Transport: &http.Transport{
			DialContext: allowed.dial, DisableCompression: true, MaxResponseHeaderBytes: maxResponse, TLSHandshakeTimeout: requestTimeout,
			MaxIdleConns: 256, MaxIdleConnsPerHost: catalog.MaxPartitions, IdleConnTimeout: 30 * time.Second,
		},
	}
}

// dial checks each address after it has been resolved, so that a name cannot change its meaning between
// the check and the connection.
func (l AllowList) dial(ctx context.Context, network, address string) (net.Conn, error) {
	host, port, _ := net.SplitHostPort(address)
	if n, err := strconv.ParseUint(port, 10, 16); err != nil || !l.MayAllow(host, uint16(n)) {
		return nil, errNotAllowed
	}
	d := net.Dialer{Timeout: requestTimeout, Control: func(_, resolved string, _ syscall.RawConn) error {
		if to, err := netip.ParseAddrPort(resolved); err != nil || !l.Allows(host, to) {
			return errNotAllowed
		}
		return nil
	}}
	return d.DialContext(ctx, network, address)
}

// MayReach reports whether some address of a webhook's receiver could be allowed.
func (l AllowList) MayReach(w *catalog.Webhook) bool {
	u, err := w.Target()
	if err != nil {
		return false
	}
	port, _ := strconv.ParseUint(cmp.Or(u.Port(), map[string]string{"http": "80", "https": "443"}[u.Scheme]), 10, 16)
	return l.MayAllow(u.Hostname(), uint16(port))
}

// post sends one signed request. id is the same for every attempt to send the same body.
func post(ctx context.Context, client *http.Client, w *catalog.Webhook, id string, body []byte, now time.Time) error {
	u, err := w.Target()
	if err != nil {
		return err
	}
	keys, err := w.Keys()
	if err != nil {
		return err
	}
	if w.Format == catalog.AlertmanagerFormat && !strings.HasSuffix(u.Path, alertmanagerPath) {
		u = u.JoinPath(alertmanagerPath)
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, u.String(), bytes.NewReader(body))
	if err != nil {
		return withoutURL(err)
	}
	timestamp := strconv.FormatInt(now.Unix(), 10)
	req.Header.Set("Content-Type", "application/json")
	req.Header.Set("User-Agent", "NodeDB")
	req.Header.Set("Webhook-Id", id)
	req.Header.Set("Webhook-Timestamp", timestamp)
	if keys != nil {
		req.Header.Set("Webhook-Signature", sign(keys, id, timestamp, body))
	}
	req.Header["Idempotency-Key"] = nil // This sends no header, but lets the transport retry on a stale connection.
	resp, err := client.Do(req)
	if err != nil {
		return withoutURL(err)
	}
	defer resp.Body.Close()
	io.CopyN(io.Discard, resp.Body, maxResponse) // A connection is reused only if its response was read.
	if resp.StatusCode/100 != 2 {
		return statusError(resp.StatusCode)
	}
	return nil
}

// withoutURL describes why a request has failed. It drops the URL, which can contain a token, and the
// text of protocol errors, which can quote what the receiver has sent.
func withoutURL(err error) error {
	if errors.Is(err, errNotAllowed) {
		return errNotAllowed
	}
	if e, ok := errors.AsType[*url.Error](err); ok && e.Timeout() {
		return fmt.Errorf("the receiver did not respond within %v", requestTimeout)
	}
	if e, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		return fmt.Errorf("the certificate of the receiver is not trusted: %v", e.Err)
	}
	if e, ok := errors.AsType[*net.OpError](err); ok && e.Op == "dial" {
		return fmt.Errorf("cannot connect to the receiver: %v", e.Err)
	}
	return errors.New("the receiver did not send a valid HTTP response")
}

// sign returns the header webhook-signature, which has one signature for each key.
func sign(keys [][]byte, id, timestamp string, body []byte) string {
	signatures := make([]string, len(keys))
	for i, key := range keys {
		mac := hmac.New(sha256.New, key)
		io.WriteString(mac, id+"."+timestamp+".")
		mac.Write(body)
		signatures[i] = "v1," + base64.StdEncoding.EncodeToString(mac.Sum(nil))
	}
	return strings.Join(signatures, " ")
}
