package executor

import (
	"context"

	"nodedb.internal/gateway-svc/internal/sql/ast"
)

// statementHandlers lists the statements that the executor runs itself, or about which it must know more
// than their plan says. Most DDL needs only an entry in the planner's table, and gets defaultHandler.
func statementHandlers() []statementHandler {
	return []statementHandler{
		// Queries and writes. Their plans decide their effect; see effectOfPlan.
		handler[*ast.Select]{run: (*execution).runSelect, describe: (*execution).describeSelect, effect: selectEffect, takesParams: true},
		handler[*ast.Insert]{effect: noEffect, takesParams: true},
		handler[*ast.Update]{effect: noEffect, takesParams: true},
		handler[*ast.Delete]{effect: noEffect, takesParams: true},
		handler[*ast.Merge]{effect: noEffect, takesParams: true},
		handler[*ast.Explain]{takesParams: true},
		handler[*ast.Truncate]{run: (*execution).runTruncate},
		handler[*ast.Copy]{run: (*execution).runCopy},

		// Routines.
		handler[*ast.Do]{run: (*execution).runDo},
		handler[*ast.Call]{run: (*execution).runCall, describe: (*execution).describeCall},

		// Transactions. execution.statement runs BEGIN, COMMIT and the like before it enters a block.
		handler[*ast.Transaction]{effect: transactionEffect},
		handler[*ast.SetTransaction]{run: withoutContext((*execution).setTransaction), effect: noEffect},
		handler[*ast.SetConstraints]{run: (*execution).setConstraints},
		handler[*ast.LockTable]{run: (*execution).lockTables},

		// Session settings.
		handler[*ast.SetVar]{run: withoutContext((*execution).runSet), effect: noEffect, needsNoRole: true},
		handler[*ast.Reset]{run: withoutContext((*execution).runReset), effect: noEffect, needsNoRole: true},
		handler[*ast.Discard]{run: (*execution).runDiscard, needsNoRole: true},
		handler[*ast.Show]{run: withoutContext((*execution).runShow), columns: showColumns, effect: noEffect, needsNoRole: true},

		// Prepared statements and cursors.
		handler[*ast.Prepare]{run: (*execution).runPrepare, effect: noEffect},
		handler[*ast.Execute]{run: (*execution).runExecute, describe: (*execution).describeExecute},
		handler[*ast.Deallocate]{run: withoutContext((*execution).runDeallocate), effect: noEffect},
		handler[*ast.DeclareCursor]{run: withoutContext((*execution).runDeclare)},
		handler[*ast.Fetch]{run: (*execution).runFetch, describe: (*execution).describeFetch},
		handler[*ast.CloseCursor]{run: withoutContext((*execution).closeCursor)},

		// Notifications and live queries. Turning capture on for a live query is safe to repeat.
		handler[*ast.LiveSelect]{run: (*execution).runLive, describe: (*execution).describeLive, effect: noEffect, takesParams: true},
		handler[*ast.Listen]{run: withoutContext((*execution).runListen)},
		handler[*ast.Unlisten]{run: withoutContext((*execution).runUnlisten)},
		handler[*ast.Notify]{run: withoutContext((*execution).runNotify)},

		// DDL that takes more than one plan, or that depends on the transaction block.
		handler[*ast.CreateIndex]{run: (*execution).runCreateIndex},
		handler[*ast.Reindex]{run: (*execution).runReindex},
		handler[*ast.Drop]{run: (*execution).runDrop},
		handler[*ast.CreateSchema]{run: (*execution).runCreateSchema},
		handler[*ast.CreateTableAs]{run: (*execution).runCreateTableAs, describe: (*execution).describeCreateTableAs},
		handler[*ast.CreateAlert]{run: (*execution).runCreateAlert},
		handler[*ast.CreateWithWebhook]{run: (*execution).runCreateWithWebhook},
		handler[*ast.DropDeadLetters]{run: (*execution).dropDeadLetters},
		handler[*ast.Refresh]{run: (*execution).refreshMaterializedView},
		handler[*ast.AlterSequence]{run: (*execution).alterSequence},

		// Consumer groups. PUBLISH is an INSERT.
		handler[*ast.CreateGroup]{run: (*execution).runCreateGroup},
		handler[*ast.AlterGroup]{run: (*execution).runAlterGroup},
		handler[*ast.DropGroup]{run: (*execution).runDropGroup},
		handler[*ast.CommitOffsets]{takesParams: true},

		// Inspection and maintenance.
		handler[*ast.ShowObjects]{run: (*execution).showObjects, columns: objectColumns, effect: noEffect},
		handler[*ast.Describe]{run: (*execution).describeTable, columns: fixedColumns[*ast.Describe](describeColumns), effect: noEffect},
		handler[*ast.ShowSchedules]{run: (*execution).showSchedules, columns: fixedColumns[*ast.ShowSchedules](scheduleColumns), effect: noEffect},
		handler[*ast.Vacuum]{run: (*execution).runVacuum},
		handler[*ast.Analyze]{run: func(x *execution, ctx context.Context, s *ast.Analyze) error {
			return x.runAnalyze(ctx, "ANALYZE", s.Tables)
		}},
		handler[*ast.Checkpoint]{run: func(x *execution, _ context.Context, _ *ast.Checkpoint) error { return x.runCheckpoint() }},
		handler[*ast.Backup]{run: (*execution).runBackup, describe: (*execution).describeBackup},
		handler[*ast.CheckCatalog]{
			run:     func(x *execution, ctx context.Context, _ *ast.CheckCatalog) error { return x.checkCatalog(ctx) },
			columns: fixedColumns[*ast.CheckCatalog](repairColumns),
		},
		handler[*ast.ShowQuarantine]{
			run:     func(x *execution, ctx context.Context, _ *ast.ShowQuarantine) error { return x.showQuarantine(ctx) },
			columns: fixedColumns[*ast.ShowQuarantine](quarantineColumns),
			effect:  noEffect,
		},
		handler[*ast.ShowSchemaJobs]{run: (*execution).showSchemaJobs, columns: fixedColumns[*ast.ShowSchemaJobs](schemaJobColumns), effect: noEffect},
		handler[*ast.CancelSchemaJob]{run: (*execution).cancelSchemaJob},

		// Auditing and logins.
		handler[*ast.Audit]{run: (*execution).setAudit},
		handler[*ast.ShowAudit]{run: (*execution).showAudit, columns: auditColumns, effect: noEffect},
		handler[*ast.CreateKey]{run: (*execution).createKey, columns: fixedColumns[*ast.CreateKey](keyColumns)},
		handler[*ast.DropKey]{run: (*execution).dropKey},
		handler[*ast.Deny]{run: (*execution).runDenyOrAllow},
		handler[*ast.CreateLoginRule]{run: (*execution).createLoginRule},
		handler[*ast.DropLoginRule]{run: (*execution).dropLoginRule},

		// Statements that are parsed but not supported.
		handler[*ast.Unsupported]{run: func(_ *execution, _ context.Context, s *ast.Unsupported) error { return unsupportedError(s.Name) }},
	}
}
