package tochar

import "nodedb.internal/services/base/dberr"

// maxTemplateLength limits a format template, in bytes. A parsed template takes many times its length
// in memory, and parsing cannot be canceled.
const maxTemplateLength = 1 << 20

func checkTemplateLength(template string) error {
	if len(template) > maxTemplateLength {
		return dberr.New(dberr.ProgramLimitExceeded, "format template is longer than %d MiB", maxTemplateLength>>20)
	}
	return nil
}
