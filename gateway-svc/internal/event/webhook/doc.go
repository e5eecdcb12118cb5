// Package webhook posts the events of consumer groups to HTTP receivers. It is the only package of the
// gateway that opens connections to other systems.
//
// A webhook is a consumer group with a catalog.Webhook, and a background task of package event. A step
// reads a batch as the group's owner, which leases its partitions. It then posts one request for each
// partition, outside any transaction, and commits the offsets of those that the receiver has accepted.
// Delivery is therefore at least once: after a crash, the same positions are sent again.
//
// A failed request is retried with backoff. If the receiver rejects a batch, or it has failed too often,
// its events are sent one at a time, and an event that fails alone becomes a dead letter.
//
// Requests are signed as the Standard Webhooks specification (https://www.standardwebhooks.com)
// describes: the header webhook-signature holds "v1," and the base64 form of the HMAC-SHA256 of the
// headers webhook-id and webhook-timestamp and the body, joined by dots.
//
// An AllowList decides on the resolved address of every connection, just before it is opened. Redirects
// are not followed and proxies are not used, because both would reach addresses that it has not seen.
// Errors never contain the secret, the path of the URL or the body of a response.
package webhook
