// Package lostanswers runs statements while messages between the services are lost: requests that
// never arrive, responses that never return, and requests that arrive after their sender has timed
// out. An acknowledged statement must take effect exactly once, a rejected one must have no effect,
// and no outcome may remain unknown. Because this package intercepts every message, it also has the
// tests that delay messages to force an interleaving, and those that count messages.
package lostanswers
