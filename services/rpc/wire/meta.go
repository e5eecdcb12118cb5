package wire

import (
	"encoding/binary"

	"nodedb.internal/services/schema/plan"
)

// txnOps holds the codecs of the operations on transactions.
var txnOps = map[plan.Kind]opForm{
	plan.KindPrepare: newOpForm(func(op *plan.Prepare) txnForm {
		return txnForm{Txn: packID(op.Txn), Primary: op.Primary, Statements: op.Statements}
	}, func(w *txnForm) (*plan.Prepare, error) {
		id, err := w.unpackTxnID()
		return &plan.Prepare{Txn: id, Primary: w.Primary, Statements: w.Statements}, err
	}),
	plan.KindDecide: newOpForm(func(op *plan.Decide) txnForm {
		return txnForm{Txn: packID(op.Txn), Primary: op.Primary, Commit: op.Commit, Participants: packUint16s(op.Participants), Affected: op.Affected}
	}, func(w *txnForm) (*plan.Decide, error) {
		var f fields
		return &plan.Decide{Txn: f.unpackID(w.Txn), Primary: w.Primary, Commit: w.Commit, Participants: f.unpackUint16s(w.Participants), Affected: w.Affected}, f.err
	}),
	plan.KindCommit: newOpForm(func(op *plan.Commit) txnForm {
		return txnForm{Txn: packID(op.Txn), Primary: op.Primary, Statements: op.Statements, Affected: op.Affected, Participants: packUint16s(op.Participants)}
	}, func(w *txnForm) (*plan.Commit, error) {
		var f fields
		return &plan.Commit{Txn: f.unpackID(w.Txn), Primary: w.Primary, Statements: w.Statements, Affected: w.Affected, Participants: f.unpackUint16s(w.Participants)}, f.err
	}),
	plan.KindInquire: newOpForm(func(op *plan.Inquire) txnForm {
		return txnForm{Txn: packID(op.Txn), Primary: op.Primary, Wait: op.Wait}
	}, func(w *txnForm) (*plan.Inquire, error) {
		id, err := w.unpackTxnID()
		return &plan.Inquire{Txn: id, Primary: w.Primary, Wait: w.Wait}, err
	}),
	plan.KindRelease: newOpForm(func(op *plan.Release) txnForm {
		return txnForm{Txn: packID(op.Txn), Statements: op.From}
	}, func(w *txnForm) (*plan.Release, error) {
		id, err := w.unpackTxnID()
		return &plan.Release{Txn: id, From: w.Statements}, err
	}),
	plan.KindCancel: newOpForm(func(op *plan.Cancel) txnForm { return txnForm{Commit: op.Request} },
		func(w *txnForm) (*plan.Cancel, error) { return &plan.Cancel{Request: w.Commit}, nil }),
	plan.KindResolve: newOpForm(func(op *plan.Resolve) listForm {
		return listForm{Outcomes: packList(op.Outcomes, appendOutcome), Lazy: op.Lazy}
	},
		func(w *listForm) (*plan.Resolve, error) {
			os, err := unpackList(w.Outcomes, 19, (*reader).readOutcome)
			return &plan.Resolve{Outcomes: os, Lazy: w.Lazy}, err
		}),
	plan.KindRenew: newOpForm(func(op *plan.Renew) listForm { return listForm{Txns: packList(op.Txns, appendTxnID)} },
		func(w *listForm) (*plan.Renew, error) {
			ids, err := unpackList(w.Txns, 16, (*reader).txnID)
			return &plan.Renew{Txns: ids}, err
		}),
	plan.KindSettle: newOpForm(func(op *plan.Settle) settleForm {
		return settleForm{Session: packID(op.Session), First: op.First, Last: op.Last}
	}, func(w *settleForm) (*plan.Settle, error) {
		var f fields
		op := &plan.Settle{Session: f.unpackID(w.Session), First: w.First, Last: w.Last}
		if f.err == nil && (w.First == 0 || w.Last < w.First) {
			return nil, malformedError("evaluations %d to %d", w.First, w.Last)
		}
		return op, f.err
	}),
}

// txnForm is the form of Prepare, Decide, Commit, Inquire, Release and Cancel.
type txnForm struct {
	Txn          []byte
	Primary      uint16
	Statements   uint32 // holds From for Release
	Commit       uint64 // holds Request for Cancel
	Participants []byte
	Wait         bool
	Affected     int64
}

func (w *txnForm) unpackTxnID() (plan.TxnID, error) {
	var f fields
	id := plan.TxnID(f.unpackID(w.Txn))
	return id, f.err
}

// listForm is the form of Resolve and Renew.
type listForm struct {
	Outcomes []byte
	Txns     []byte
	Lazy     bool
}

func appendTxnID(dst []byte, id plan.TxnID) []byte { return append(dst, id[:]...) }

func (r *reader) txnID() (id plan.TxnID) {
	copy(id[:], r.Take(len(id)))
	return id
}

func appendOutcome(dst []byte, o plan.Outcome) []byte {
	dst = binary.AppendUvarint(appendTxnID(dst, o.Txn), uint64(o.Primary))
	dst = binary.AppendUvarint(dst, o.Commit)
	return appendList(dst, o.PreparedVShards, func(dst []byte, m uint16) []byte { return binary.AppendUvarint(dst, uint64(m)) })
}

func (r *reader) readOutcome() plan.Outcome {
	return plan.Outcome{
		Txn: r.txnID(), Primary: uint16(r.UpTo(1<<16 - 1)), Commit: r.Uvarint(),
		PreparedVShards: readList(r, 1, func(r *reader) uint16 { return uint16(r.UpTo(1<<16 - 1)) }),
	}
}

type settleForm struct {
	Session     []byte
	First, Last uint64
}
