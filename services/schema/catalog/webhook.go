package catalog

import (
	"encoding/base64"
	"net/url"
	"strconv"
	"strings"

	"nodedb.internal/services/base/dberr"
)

// Webhook says where the server posts the events of a consumer group.
type Webhook struct {
	URL string `json:"url"`
	// Secret signs the requests, unless it is empty. Gateways need it, so it is not withheld from
	// them. It must never appear in a result, an error or a log.
	Secret string        `json:"secret,omitempty"`
	Format WebhookFormat `json:"format"`
	// BatchSize is the largest number of events in one request.
	BatchSize int `json:"batch_size"`
	// MaxAttempts is the number of failed requests after which an event becomes a dead letter. If it
	// is 0, only an event that the receiver rejects does.
	MaxAttempts int  `json:"max_attempts,omitempty"`
	Paused      bool `json:"paused,omitempty"`
}

// WebhookFormat is the format of a webhook's requests.
type WebhookFormat string

const (
	JSONFormat         WebhookFormat = "json"
	AlertmanagerFormat WebhookFormat = "alertmanager"
)

// DefaultWebhookBatch is the default of Webhook.BatchSize.
const DefaultWebhookBatch = 100

const (
	maxWebhookBatch  = 1000
	maxWebhookURL    = 2048
	maxWebhookSecret = 256
	// secretPrefix marks a secret in the format of Standard Webhooks.
	secretPrefix = "whsec_"
)

// Check returns an error if a setting is invalid. The error repeats neither the secret nor the URL,
// which can contain a token.
func (w *Webhook) Check() error {
	switch {
	case w.Format != JSONFormat && w.Format != AlertmanagerFormat:
		return dberr.New(dberr.InvalidParameterValue, "the format of a webhook must be json or alertmanager")
	case w.BatchSize < 1 || w.BatchSize > maxWebhookBatch:
		return dberr.New(dberr.InvalidParameterValue, "the batch size of a webhook must be between 1 and %d", maxWebhookBatch)
	case w.MaxAttempts < 0:
		return dberr.New(dberr.InvalidParameterValue, "the maximum number of attempts of a webhook cannot be negative")
	}
	if _, err := w.Keys(); err != nil {
		return err
	}
	_, err := w.Target()
	return err
}

// Target returns the parsed URL.
func (w *Webhook) Target() (*url.URL, error) {
	u, err := url.Parse(w.URL)
	valid := err == nil && len(w.URL) <= maxWebhookURL && (u.Scheme == "http" || u.Scheme == "https") && u.Hostname() != ""
	if valid && u.Port() != "" {
		port, err := strconv.ParseUint(u.Port(), 10, 16)
		valid = err == nil && port != 0
	}
	if !valid {
		return nil, dberr.New(dberr.InvalidParameterValue, "the URL of the webhook is invalid").
			WithHint("Write an http or https URL of at most %d bytes, such as 'https://hooks.example.com/orders'.", maxWebhookURL)
	}
	return u, nil
}

// Origin returns the scheme, host and port of the URL. Only they are displayed, because many services
// put a token into the other parts.
func (w *Webhook) Origin() string {
	u, err := w.Target()
	if err != nil {
		return ""
	}
	return u.Scheme + "://" + u.Host
}

// Displayed returns the record as SQL may show it. Unlike Public, it also withholds the URL and the
// secret of a webhook.
func (r Record) Displayed() Record {
	if g, ok := r.Value.(*Group); ok && g.Webhook != nil {
		shown, hook := *g, *g.Webhook
		hook.URL, hook.Secret, shown.Webhook = g.Webhook.Origin(), Withheld, &hook
		r.Value = &shown
	}
	return r.Public()
}

// Keys returns the keys that sign each request. A secret that starts with "whsec_" lists keys in base64,
// separated by spaces, so that a receiver can change its key without a gap. Any other text is one key.
func (w *Webhook) Keys() (keys [][]byte, err error) {
	switch {
	case w.Secret == "":
		return nil, nil
	case len(w.Secret) > maxWebhookSecret:
		return nil, dberr.New(dberr.InvalidParameterValue, "the secret of a webhook can have at most %d bytes", maxWebhookSecret)
	case !strings.HasPrefix(w.Secret, secretPrefix):
		return [][]byte{[]byte(w.Secret)}, nil
	}
	for _, secret := range strings.Fields(w.Secret) {
		key, err := base64.StdEncoding.DecodeString(strings.TrimPrefix(secret, secretPrefix))
		if err != nil || len(key) == 0 {
			return nil, dberr.New(dberr.InvalidParameterValue, "the secret of the webhook does not continue with base64 after %s", secretPrefix)
		}
		keys = append(keys, key)
	}
	return keys, nil
}
