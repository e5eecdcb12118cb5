package session

import "nodedb.internal/services/rpc/rpcclient"

// Receipt returns the token for the events that the client has received from consumer groups and not yet
// committed, or "" if there are none. COMMIT OFFSETS ... RECEIPT accepts it in any session.
func (s *Session) Receipt() string { return s.info.Receipt }

// adoptReceipt applies the receipt of a statement whose rows have all been passed to the client. Any
// error clears the receipt, because the client may not have processed the events.
func (s *Session) adoptReceipt(res *rpcclient.Result) {
	if res.Err != nil {
		s.setReceipt("")
	} else if res.ReceiptChanged {
		s.setReceipt(res.Receipt)
	}
}

func (s *Session) setReceipt(receipt string) {
	if s.receiptChanges++; s.info.Receipt != receipt {
		info := *s.info
		info.Receipt = receipt
		s.info = &info
	}
}
