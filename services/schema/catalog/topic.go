package catalog

import (
	"slices"
	"time"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/value"
)

// The IDs of a topic's columns.
const (
	MessageKeyColumn uint32 = iota + 1
	PayloadColumn
)

// MaxMessageBytes limits the combined size of a message's key and payload.
const MaxMessageBytes = 1 << 20

// DefaultTopicRetention is the retention period of a topic for which none was chosen.
const DefaultTopicRetention = 24 * time.Hour

// TopicColumns returns the columns that every topic has.
func TopicColumns() []Column {
	return []Column{
		{ID: MessageKeyColumn, Name: "key", Type: value.Of(value.Text), State: Public},
		{ID: PayloadColumn, Name: "payload", Type: value.Of(value.Text), NotNull: true, State: Public},
	}
}

// IsTopic reports whether the collection is a topic. A topic stores its messages in a log whose ID is
// the collection's ID. It is never rewritten, so that ID does not change.
func (c *Collection) IsTopic() bool { return c.Engine == Topic }

// TopicRetention returns how long a topic keeps its messages. It returns false while the topic's
// retention policy is paused, as it is after a restore.
func (c *Collection) TopicRetention() (time.Duration, bool) {
	p := c.TopicPolicy()
	return time.Duration(p.DropAfter) * time.Second, !p.Paused
}

// TopicPolicy returns the retention policy of a topic, or the default one if it has none.
func (c *Collection) TopicPolicy() *RetentionPolicy {
	if c.Retention == nil {
		return &RetentionPolicy{Name: DefaultRetentionPolicy, DropAfter: int64(DefaultTopicRetention / time.Second)}
	}
	return c.Retention
}

var topicRules = engineRules{checkDefinition: checkTopic, checkAction: checkTopicAction, checkFeature: refuseOnTopic}

func refuseOnTopic(c *Collection, f Feature) error {
	return dberr.New(dberr.FeatureNotSupported, "topic \"%s\" cannot have %s", c.Name, f)
}

// checkTopic refuses a topic that differs from the fixed definition.
func checkTopic(c *Collection) error {
	same := func(a, b Column) bool {
		return a.ID == b.ID && a.Name == b.Name && a.Type == b.Type && a.Default == nil && a.Generated == nil && a.New == nil
	}
	switch {
	case !c.IsTopic():
	case IsTemp(c.Schema):
		return dberr.New(dberr.FeatureNotSupported, "temporary topics are not supported")
	case c.Schemaless || c.View != nil || !slices.EqualFunc(c.Columns, TopicColumns(), same):
		return refuseOnTopic(c, "columns other than key and payload")
	case !c.HiddenKey || len(c.PartitionBy)+len(c.Checks)+len(c.Indexes)+len(c.ForeignKeys) > 0:
		return refuseOnTopic(c, "constraints or indexes")
	case c.RowSecurity || c.ForceRowSecurity:
		return refuseOnTopic(c, FeatureRowSecurity)
	}
	return nil
}

// checkTopicAction is checkTopic for an action of ALTER.
func checkTopicAction(c *Collection, a *Action) error {
	switch {
	case !c.IsTopic(), a.RenameTo != "", a.SetOwner != "", a.SetRetention != nil, a.DropRetention:
		return nil
	case a.PutPolicy != nil, a.SetRowSecurity != nil, a.ForceRowSecurity != nil:
		return refuseOnTopic(c, FeatureRowSecurity)
	}
	return refuseOnTopic(c, FeatureColumnChanges)
}
