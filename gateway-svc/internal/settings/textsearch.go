package settings

import (
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/fulltext"
)

// checkTextSearchConfig accepts the name of a text search configuration, and qualifies it.
func checkTextSearchConfig(p *Param, v string) (string, error) {
	config, err := fulltext.ConfigNamed(v)
	if e, ok := dberr.As(err); ok && e.Code == dberr.FeatureNotSupported {
		return "", err
	}
	if err != nil {
		return "", invalidValueError(p, v)
	}
	return "pg_catalog." + config.Name, nil
}
