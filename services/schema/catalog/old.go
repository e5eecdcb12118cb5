package catalog

import "encoding/json"

// readOld reads a document of format 1.
func (d *document) readOld(b []byte) error {
	var old struct {
		Version     uint64            `json:"version"`
		Schema      uint64            `json:"schema"`
		Collections []Collection      `json:"collections"`
		Previous    []Collection      `json:"previous"`
		Users       []User            `json:"users"`
		Shards      []Shard           `json:"shards"`
		Settings    map[string]string `json:"settings"`
		Nodes       []Node            `json:"nodes"`
	}
	if err := json.Unmarshal(b, &old); err != nil {
		return err
	}
	d.Version, d.Schema = old.Version, old.Schema
	for i := range old.Collections {
		d.Records = append(d.Records, Collections.Put(&old.Collections[i]))
	}
	for i := range old.Previous {
		d.Records = append(d.Records, Previous.Put(&old.Previous[i]))
	}
	for i := range old.Users {
		d.Records = append(d.Records, Users.Put(&old.Users[i]))
	}
	for i := range old.Nodes {
		d.Records = append(d.Records, Nodes.Put(&old.Nodes[i]))
	}
	for name, val := range old.Settings {
		d.Records = append(d.Records, Settings.Put(&Setting{Name: name, Value: val}))
	}
	if len(old.Shards) > 0 {
		d.Records = append(d.Records, ShardMap.Put(&old.Shards))
	}
	return CheckShards(old.Shards)
}
