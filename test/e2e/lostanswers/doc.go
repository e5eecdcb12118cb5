// Package lostanswers runs statements while messages between the services are
// lost: requests that never come, answers that never come back, requests that
// come after they were given up. What was acknowledged happened once, what was
// refused did not happen, and nothing stays unknown. Since every message passes
// here, it is also where they are held back for an interleaving, and counted.
package lostanswers
