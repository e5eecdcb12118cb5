// Package events tests the event plane against a whole database: change streams, consumer groups,
// topics, subscriptions, schedules, streaming views, webhooks, alerts and asynchronous triggers.
// Tests that kill processes are in test/cluster.
package events
