package sql

// The keywords and their classes are those of PostgreSQL 15 (pg_get_keywords). The words of
// NodeDB-specific statements are not keywords, so they remain valid as names.
const (
	kwAbort kind = iota + firstKeyword
	kwAbsolute
	kwAccess
	kwAction
	kwAdd
	kwAdmin
	kwAfter
	kwAggregate
	kwAll
	kwAlso
	kwAlter
	kwAlways
	kwAnalyse
	kwAnalyze
	kwAnd
	kwAny
	kwArray
	kwAs
	kwAsc
	kwAsensitive
	kwAssertion
	kwAssignment
	kwAsymmetric
	kwAt
	kwAtomic
	kwAttach
	kwAttribute
	kwAuthorization
	kwBackward
	kwBefore
	kwBegin
	kwBetween
	kwBigint
	kwBinary
	kwBit
	kwBoolean
	kwBoth
	kwBreadth
	kwBy
	kwCache
	kwCall
	kwCalled
	kwCascade
	kwCascaded
	kwCase
	kwCast
	kwCatalog
	kwChain
	kwChar
	kwCharacter
	kwCharacteristics
	kwCheck
	kwCheckpoint
	kwClass
	kwClose
	kwCluster
	kwCoalesce
	kwCollate
	kwCollation
	kwColumn
	kwColumns
	kwComment
	kwComments
	kwCommit
	kwCommitted
	kwCompression
	kwConcurrently
	kwConfiguration
	kwConflict
	kwConnection
	kwConstraint
	kwConstraints
	kwContent
	kwContinue
	kwConversion
	kwCopy
	kwCost
	kwCreate
	kwCross
	kwCsv
	kwCube
	kwCurrent
	kwCurrentCatalog
	kwCurrentDate
	kwCurrentRole
	kwCurrentSchema
	kwCurrentTime
	kwCurrentTimestamp
	kwCurrentUser
	kwCursor
	kwCycle
	kwData
	kwDatabase
	kwDay
	kwDeallocate
	kwDec
	kwDecimal
	kwDeclare
	kwDefault
	kwDefaults
	kwDeferrable
	kwDeferred
	kwDefiner
	kwDelete
	kwDelimiter
	kwDelimiters
	kwDepends
	kwDepth
	kwDesc
	kwDetach
	kwDictionary
	kwDisable
	kwDiscard
	kwDistinct
	kwDo
	kwDocument
	kwDomain
	kwDouble
	kwDrop
	kwEach
	kwElse
	kwEnable
	kwEncoding
	kwEncrypted
	kwEnd
	kwEnum
	kwEscape
	kwEvent
	kwExcept
	kwExclude
	kwExcluding
	kwExclusive
	kwExecute
	kwExists
	kwExplain
	kwExpression
	kwExtension
	kwExternal
	kwExtract
	kwFalse
	kwFamily
	kwFetch
	kwFilter
	kwFinalize
	kwFirst
	kwFloat
	kwFollowing
	kwFor
	kwForce
	kwForeign
	kwForward
	kwFreeze
	kwFrom
	kwFull
	kwFunction
	kwFunctions
	kwGenerated
	kwGlobal
	kwGrant
	kwGranted
	kwGreatest
	kwGroup
	kwGrouping
	kwGroups
	kwHandler
	kwHaving
	kwHeader
	kwHold
	kwHour
	kwIdentity
	kwIf
	kwIlike
	kwImmediate
	kwImmutable
	kwImplicit
	kwImport
	kwIn
	kwInclude
	kwIncluding
	kwIncrement
	kwIndex
	kwIndexes
	kwInherit
	kwInherits
	kwInitially
	kwInline
	kwInner
	kwInout
	kwInput
	kwInsensitive
	kwInsert
	kwInstead
	kwInt
	kwInteger
	kwIntersect
	kwInterval
	kwInto
	kwInvoker
	kwIs
	kwIsnull
	kwIsolation
	kwJoin
	kwKey
	kwLabel
	kwLanguage
	kwLarge
	kwLast
	kwLateral
	kwLeading
	kwLeakproof
	kwLeast
	kwLeft
	kwLevel
	kwLike
	kwLimit
	kwListen
	kwLoad
	kwLocal
	kwLocaltime
	kwLocaltimestamp
	kwLocation
	kwLock
	kwLocked
	kwLogged
	kwMapping
	kwMatch
	kwMatched
	kwMaterialized
	kwMaxvalue
	kwMerge
	kwMethod
	kwMinute
	kwMinvalue
	kwMode
	kwMonth
	kwMove
	kwName
	kwNames
	kwNational
	kwNatural
	kwNchar
	kwNew
	kwNext
	kwNfc
	kwNfd
	kwNfkc
	kwNfkd
	kwNo
	kwNone
	kwNormalize
	kwNormalized
	kwNot
	kwNothing
	kwNotify
	kwNotnull
	kwNowait
	kwNull
	kwNullif
	kwNulls
	kwNumeric
	kwObject
	kwOf
	kwOff
	kwOffset
	kwOids
	kwOld
	kwOn
	kwOnly
	kwOperator
	kwOption
	kwOptions
	kwOr
	kwOrder
	kwOrdinality
	kwOthers
	kwOut
	kwOuter
	kwOver
	kwOverlaps
	kwOverlay
	kwOverriding
	kwOwned
	kwOwner
	kwParallel
	kwParameter
	kwParser
	kwPartial
	kwPartition
	kwPassing
	kwPassword
	kwPlacing
	kwPlans
	kwPolicy
	kwPosition
	kwPreceding
	kwPrecision
	kwPrepare
	kwPrepared
	kwPreserve
	kwPrimary
	kwPrior
	kwPrivileges
	kwProcedural
	kwProcedure
	kwProcedures
	kwProgram
	kwPublication
	kwQuote
	kwRange
	kwRead
	kwReal
	kwReassign
	kwRecheck
	kwRecursive
	kwRef
	kwReferences
	kwReferencing
	kwRefresh
	kwReindex
	kwRelative
	kwRelease
	kwRename
	kwRepeatable
	kwReplace
	kwReplica
	kwReset
	kwRestart
	kwRestrict
	kwReturn
	kwReturning
	kwReturns
	kwRevoke
	kwRight
	kwRole
	kwRollback
	kwRollup
	kwRoutine
	kwRoutines
	kwRow
	kwRows
	kwRule
	kwSavepoint
	kwSchema
	kwSchemas
	kwScroll
	kwSearch
	kwSecond
	kwSecurity
	kwSelect
	kwSequence
	kwSequences
	kwSerializable
	kwServer
	kwSession
	kwSessionUser
	kwSet
	kwSetof
	kwSets
	kwShare
	kwShow
	kwSimilar
	kwSimple
	kwSkip
	kwSmallint
	kwSnapshot
	kwSome
	kwSql
	kwStable
	kwStandalone
	kwStart
	kwStatement
	kwStatistics
	kwStdin
	kwStdout
	kwStorage
	kwStored
	kwStrict
	kwStrip
	kwSubscription
	kwSubstring
	kwSupport
	kwSymmetric
	kwSysid
	kwSystem
	kwTable
	kwTables
	kwTablesample
	kwTablespace
	kwTemp
	kwTemplate
	kwTemporary
	kwText
	kwThen
	kwTies
	kwTime
	kwTimestamp
	kwTo
	kwTrailing
	kwTransaction
	kwTransform
	kwTreat
	kwTrigger
	kwTrim
	kwTrue
	kwTruncate
	kwTrusted
	kwType
	kwTypes
	kwUescape
	kwUnbounded
	kwUncommitted
	kwUnencrypted
	kwUnion
	kwUnique
	kwUnknown
	kwUnlisten
	kwUnlogged
	kwUntil
	kwUpdate
	kwUser
	kwUsing
	kwVacuum
	kwValid
	kwValidate
	kwValidator
	kwValue
	kwValues
	kwVarchar
	kwVariadic
	kwVarying
	kwVerbose
	kwVersion
	kwView
	kwViews
	kwVolatile
	kwWhen
	kwWhere
	kwWhitespace
	kwWindow
	kwWith
	kwWithin
	kwWithout
	kwWork
	kwWrapper
	kwWrite
	kwXml
	kwXmlattributes
	kwXmlconcat
	kwXmlelement
	kwXmlexists
	kwXmlforest
	kwXmlnamespaces
	kwXmlparse
	kwXmlpi
	kwXmlroot
	kwXmlserialize
	kwXmltable
	kwYear
	kwYes
	kwZone
	endKeywords
)

// keywordClass determines where a keyword may be used as a name.
type keywordClass uint8

const (
	unreserved keywordClass = iota // anywhere
	colName                        // may name columns and tables, but not functions or types
	typeFunc                       // may name functions and types, but not columns or tables
	reserved                       // may only be used as a column label
)

type keywordInfo struct {
	word  string
	class keywordClass
	bare  bool // may be a column label without AS
}

var keywords = [endKeywords - firstKeyword]keywordInfo{
	kwAbort - firstKeyword:            {"abort", unreserved, true},
	kwAbsolute - firstKeyword:         {"absolute", unreserved, true},
	kwAccess - firstKeyword:           {"access", unreserved, true},
	kwAction - firstKeyword:           {"action", unreserved, true},
	kwAdd - firstKeyword:              {"add", unreserved, true},
	kwAdmin - firstKeyword:            {"admin", unreserved, true},
	kwAfter - firstKeyword:            {"after", unreserved, true},
	kwAggregate - firstKeyword:        {"aggregate", unreserved, true},
	kwAll - firstKeyword:              {"all", reserved, true},
	kwAlso - firstKeyword:             {"also", unreserved, true},
	kwAlter - firstKeyword:            {"alter", unreserved, true},
	kwAlways - firstKeyword:           {"always", unreserved, true},
	kwAnalyse - firstKeyword:          {"analyse", reserved, true},
	kwAnalyze - firstKeyword:          {"analyze", reserved, true},
	kwAnd - firstKeyword:              {"and", reserved, true},
	kwAny - firstKeyword:              {"any", reserved, true},
	kwArray - firstKeyword:            {"array", reserved, false},
	kwAs - firstKeyword:               {"as", reserved, false},
	kwAsc - firstKeyword:              {"asc", reserved, true},
	kwAsensitive - firstKeyword:       {"asensitive", unreserved, true},
	kwAssertion - firstKeyword:        {"assertion", unreserved, true},
	kwAssignment - firstKeyword:       {"assignment", unreserved, true},
	kwAsymmetric - firstKeyword:       {"asymmetric", reserved, true},
	kwAt - firstKeyword:               {"at", unreserved, true},
	kwAtomic - firstKeyword:           {"atomic", unreserved, true},
	kwAttach - firstKeyword:           {"attach", unreserved, true},
	kwAttribute - firstKeyword:        {"attribute", unreserved, true},
	kwAuthorization - firstKeyword:    {"authorization", typeFunc, true},
	kwBackward - firstKeyword:         {"backward", unreserved, true},
	kwBefore - firstKeyword:           {"before", unreserved, true},
	kwBegin - firstKeyword:            {"begin", unreserved, true},
	kwBetween - firstKeyword:          {"between", colName, true},
	kwBigint - firstKeyword:           {"bigint", colName, true},
	kwBinary - firstKeyword:           {"binary", typeFunc, true},
	kwBit - firstKeyword:              {"bit", colName, true},
	kwBoolean - firstKeyword:          {"boolean", colName, true},
	kwBoth - firstKeyword:             {"both", reserved, true},
	kwBreadth - firstKeyword:          {"breadth", unreserved, true},
	kwBy - firstKeyword:               {"by", unreserved, true},
	kwCache - firstKeyword:            {"cache", unreserved, true},
	kwCall - firstKeyword:             {"call", unreserved, true},
	kwCalled - firstKeyword:           {"called", unreserved, true},
	kwCascade - firstKeyword:          {"cascade", unreserved, true},
	kwCascaded - firstKeyword:         {"cascaded", unreserved, true},
	kwCase - firstKeyword:             {"case", reserved, true},
	kwCast - firstKeyword:             {"cast", reserved, true},
	kwCatalog - firstKeyword:          {"catalog", unreserved, true},
	kwChain - firstKeyword:            {"chain", unreserved, true},
	kwChar - firstKeyword:             {"char", colName, false},
	kwCharacter - firstKeyword:        {"character", colName, false},
	kwCharacteristics - firstKeyword:  {"characteristics", unreserved, true},
	kwCheck - firstKeyword:            {"check", reserved, true},
	kwCheckpoint - firstKeyword:       {"checkpoint", unreserved, true},
	kwClass - firstKeyword:            {"class", unreserved, true},
	kwClose - firstKeyword:            {"close", unreserved, true},
	kwCluster - firstKeyword:          {"cluster", unreserved, true},
	kwCoalesce - firstKeyword:         {"coalesce", colName, true},
	kwCollate - firstKeyword:          {"collate", reserved, true},
	kwCollation - firstKeyword:        {"collation", typeFunc, true},
	kwColumn - firstKeyword:           {"column", reserved, true},
	kwColumns - firstKeyword:          {"columns", unreserved, true},
	kwComment - firstKeyword:          {"comment", unreserved, true},
	kwComments - firstKeyword:         {"comments", unreserved, true},
	kwCommit - firstKeyword:           {"commit", unreserved, true},
	kwCommitted - firstKeyword:        {"committed", unreserved, true},
	kwCompression - firstKeyword:      {"compression", unreserved, true},
	kwConcurrently - firstKeyword:     {"concurrently", typeFunc, true},
	kwConfiguration - firstKeyword:    {"configuration", unreserved, true},
	kwConflict - firstKeyword:         {"conflict", unreserved, true},
	kwConnection - firstKeyword:       {"connection", unreserved, true},
	kwConstraint - firstKeyword:       {"constraint", reserved, true},
	kwConstraints - firstKeyword:      {"constraints", unreserved, true},
	kwContent - firstKeyword:          {"content", unreserved, true},
	kwContinue - firstKeyword:         {"continue", unreserved, true},
	kwConversion - firstKeyword:       {"conversion", unreserved, true},
	kwCopy - firstKeyword:             {"copy", unreserved, true},
	kwCost - firstKeyword:             {"cost", unreserved, true},
	kwCreate - firstKeyword:           {"create", reserved, false},
	kwCross - firstKeyword:            {"cross", typeFunc, true},
	kwCsv - firstKeyword:              {"csv", unreserved, true},
	kwCube - firstKeyword:             {"cube", unreserved, true},
	kwCurrent - firstKeyword:          {"current", unreserved, true},
	kwCurrentCatalog - firstKeyword:   {"current_catalog", reserved, true},
	kwCurrentDate - firstKeyword:      {"current_date", reserved, true},
	kwCurrentRole - firstKeyword:      {"current_role", reserved, true},
	kwCurrentSchema - firstKeyword:    {"current_schema", typeFunc, true},
	kwCurrentTime - firstKeyword:      {"current_time", reserved, true},
	kwCurrentTimestamp - firstKeyword: {"current_timestamp", reserved, true},
	kwCurrentUser - firstKeyword:      {"current_user", reserved, true},
	kwCursor - firstKeyword:           {"cursor", unreserved, true},
	kwCycle - firstKeyword:            {"cycle", unreserved, true},
	kwData - firstKeyword:             {"data", unreserved, true},
	kwDatabase - firstKeyword:         {"database", unreserved, true},
	kwDay - firstKeyword:              {"day", unreserved, false},
	kwDeallocate - firstKeyword:       {"deallocate", unreserved, true},
	kwDec - firstKeyword:              {"dec", colName, true},
	kwDecimal - firstKeyword:          {"decimal", colName, true},
	kwDeclare - firstKeyword:          {"declare", unreserved, true},
	kwDefault - firstKeyword:          {"default", reserved, true},
	kwDefaults - firstKeyword:         {"defaults", unreserved, true},
	kwDeferrable - firstKeyword:       {"deferrable", reserved, true},
	kwDeferred - firstKeyword:         {"deferred", unreserved, true},
	kwDefiner - firstKeyword:          {"definer", unreserved, true},
	kwDelete - firstKeyword:           {"delete", unreserved, true},
	kwDelimiter - firstKeyword:        {"delimiter", unreserved, true},
	kwDelimiters - firstKeyword:       {"delimiters", unreserved, true},
	kwDepends - firstKeyword:          {"depends", unreserved, true},
	kwDepth - firstKeyword:            {"depth", unreserved, true},
	kwDesc - firstKeyword:             {"desc", reserved, true},
	kwDetach - firstKeyword:           {"detach", unreserved, true},
	kwDictionary - firstKeyword:       {"dictionary", unreserved, true},
	kwDisable - firstKeyword:          {"disable", unreserved, true},
	kwDiscard - firstKeyword:          {"discard", unreserved, true},
	kwDistinct - firstKeyword:         {"distinct", reserved, true},
	kwDo - firstKeyword:               {"do", reserved, true},
	kwDocument - firstKeyword:         {"document", unreserved, true},
	kwDomain - firstKeyword:           {"domain", unreserved, true},
	kwDouble - firstKeyword:           {"double", unreserved, true},
	kwDrop - firstKeyword:             {"drop", unreserved, true},
	kwEach - firstKeyword:             {"each", unreserved, true},
	kwElse - firstKeyword:             {"else", reserved, true},
	kwEnable - firstKeyword:           {"enable", unreserved, true},
	kwEncoding - firstKeyword:         {"encoding", unreserved, true},
	kwEncrypted - firstKeyword:        {"encrypted", unreserved, true},
	kwEnd - firstKeyword:              {"end", reserved, true},
	kwEnum - firstKeyword:             {"enum", unreserved, true},
	kwEscape - firstKeyword:           {"escape", unreserved, true},
	kwEvent - firstKeyword:            {"event", unreserved, true},
	kwExcept - firstKeyword:           {"except", reserved, false},
	kwExclude - firstKeyword:          {"exclude", unreserved, true},
	kwExcluding - firstKeyword:        {"excluding", unreserved, true},
	kwExclusive - firstKeyword:        {"exclusive", unreserved, true},
	kwExecute - firstKeyword:          {"execute", unreserved, true},
	kwExists - firstKeyword:           {"exists", colName, true},
	kwExplain - firstKeyword:          {"explain", unreserved, true},
	kwExpression - firstKeyword:       {"expression", unreserved, true},
	kwExtension - firstKeyword:        {"extension", unreserved, true},
	kwExternal - firstKeyword:         {"external", unreserved, true},
	kwExtract - firstKeyword:          {"extract", colName, true},
	kwFalse - firstKeyword:            {"false", reserved, true},
	kwFamily - firstKeyword:           {"family", unreserved, true},
	kwFetch - firstKeyword:            {"fetch", reserved, false},
	kwFilter - firstKeyword:           {"filter", unreserved, false},
	kwFinalize - firstKeyword:         {"finalize", unreserved, true},
	kwFirst - firstKeyword:            {"first", unreserved, true},
	kwFloat - firstKeyword:            {"float", colName, true},
	kwFollowing - firstKeyword:        {"following", unreserved, true},
	kwFor - firstKeyword:              {"for", reserved, false},
	kwForce - firstKeyword:            {"force", unreserved, true},
	kwForeign - firstKeyword:          {"foreign", reserved, true},
	kwForward - firstKeyword:          {"forward", unreserved, true},
	kwFreeze - firstKeyword:           {"freeze", typeFunc, true},
	kwFrom - firstKeyword:             {"from", reserved, false},
	kwFull - firstKeyword:             {"full", typeFunc, true},
	kwFunction - firstKeyword:         {"function", unreserved, true},
	kwFunctions - firstKeyword:        {"functions", unreserved, true},
	kwGenerated - firstKeyword:        {"generated", unreserved, true},
	kwGlobal - firstKeyword:           {"global", unreserved, true},
	kwGrant - firstKeyword:            {"grant", reserved, false},
	kwGranted - firstKeyword:          {"granted", unreserved, true},
	kwGreatest - firstKeyword:         {"greatest", colName, true},
	kwGroup - firstKeyword:            {"group", reserved, false},
	kwGrouping - firstKeyword:         {"grouping", colName, true},
	kwGroups - firstKeyword:           {"groups", unreserved, true},
	kwHandler - firstKeyword:          {"handler", unreserved, true},
	kwHaving - firstKeyword:           {"having", reserved, false},
	kwHeader - firstKeyword:           {"header", unreserved, true},
	kwHold - firstKeyword:             {"hold", unreserved, true},
	kwHour - firstKeyword:             {"hour", unreserved, false},
	kwIdentity - firstKeyword:         {"identity", unreserved, true},
	kwIf - firstKeyword:               {"if", unreserved, true},
	kwIlike - firstKeyword:            {"ilike", typeFunc, true},
	kwImmediate - firstKeyword:        {"immediate", unreserved, true},
	kwImmutable - firstKeyword:        {"immutable", unreserved, true},
	kwImplicit - firstKeyword:         {"implicit", unreserved, true},
	kwImport - firstKeyword:           {"import", unreserved, true},
	kwIn - firstKeyword:               {"in", reserved, true},
	kwInclude - firstKeyword:          {"include", unreserved, true},
	kwIncluding - firstKeyword:        {"including", unreserved, true},
	kwIncrement - firstKeyword:        {"increment", unreserved, true},
	kwIndex - firstKeyword:            {"index", unreserved, true},
	kwIndexes - firstKeyword:          {"indexes", unreserved, true},
	kwInherit - firstKeyword:          {"inherit", unreserved, true},
	kwInherits - firstKeyword:         {"inherits", unreserved, true},
	kwInitially - firstKeyword:        {"initially", reserved, true},
	kwInline - firstKeyword:           {"inline", unreserved, true},
	kwInner - firstKeyword:            {"inner", typeFunc, true},
	kwInout - firstKeyword:            {"inout", colName, true},
	kwInput - firstKeyword:            {"input", unreserved, true},
	kwInsensitive - firstKeyword:      {"insensitive", unreserved, true},
	kwInsert - firstKeyword:           {"insert", unreserved, true},
	kwInstead - firstKeyword:          {"instead", unreserved, true},
	kwInt - firstKeyword:              {"int", colName, true},
	kwInteger - firstKeyword:          {"integer", colName, true},
	kwIntersect - firstKeyword:        {"intersect", reserved, false},
	kwInterval - firstKeyword:         {"interval", colName, true},
	kwInto - firstKeyword:             {"into", reserved, false},
	kwInvoker - firstKeyword:          {"invoker", unreserved, true},
	kwIs - firstKeyword:               {"is", typeFunc, true},
	kwIsnull - firstKeyword:           {"isnull", typeFunc, false},
	kwIsolation - firstKeyword:        {"isolation", unreserved, true},
	kwJoin - firstKeyword:             {"join", typeFunc, true},
	kwKey - firstKeyword:              {"key", unreserved, true},
	kwLabel - firstKeyword:            {"label", unreserved, true},
	kwLanguage - firstKeyword:         {"language", unreserved, true},
	kwLarge - firstKeyword:            {"large", unreserved, true},
	kwLast - firstKeyword:             {"last", unreserved, true},
	kwLateral - firstKeyword:          {"lateral", reserved, true},
	kwLeading - firstKeyword:          {"leading", reserved, true},
	kwLeakproof - firstKeyword:        {"leakproof", unreserved, true},
	kwLeast - firstKeyword:            {"least", colName, true},
	kwLeft - firstKeyword:             {"left", typeFunc, true},
	kwLevel - firstKeyword:            {"level", unreserved, true},
	kwLike - firstKeyword:             {"like", typeFunc, true},
	kwLimit - firstKeyword:            {"limit", reserved, false},
	kwListen - firstKeyword:           {"listen", unreserved, true},
	kwLoad - firstKeyword:             {"load", unreserved, true},
	kwLocal - firstKeyword:            {"local", unreserved, true},
	kwLocaltime - firstKeyword:        {"localtime", reserved, true},
	kwLocaltimestamp - firstKeyword:   {"localtimestamp", reserved, true},
	kwLocation - firstKeyword:         {"location", unreserved, true},
	kwLock - firstKeyword:             {"lock", unreserved, true},
	kwLocked - firstKeyword:           {"locked", unreserved, true},
	kwLogged - firstKeyword:           {"logged", unreserved, true},
	kwMapping - firstKeyword:          {"mapping", unreserved, true},
	kwMatch - firstKeyword:            {"match", unreserved, true},
	kwMatched - firstKeyword:          {"matched", unreserved, true},
	kwMaterialized - firstKeyword:     {"materialized", unreserved, true},
	kwMaxvalue - firstKeyword:         {"maxvalue", unreserved, true},
	kwMerge - firstKeyword:            {"merge", unreserved, true},
	kwMethod - firstKeyword:           {"method", unreserved, true},
	kwMinute - firstKeyword:           {"minute", unreserved, false},
	kwMinvalue - firstKeyword:         {"minvalue", unreserved, true},
	kwMode - firstKeyword:             {"mode", unreserved, true},
	kwMonth - firstKeyword:            {"month", unreserved, false},
	kwMove - firstKeyword:             {"move", unreserved, true},
	kwName - firstKeyword:             {"name", unreserved, true},
	kwNames - firstKeyword:            {"names", unreserved, true},
	kwNational - firstKeyword:         {"national", colName, true},
	kwNatural - firstKeyword:          {"natural", typeFunc, true},
	kwNchar - firstKeyword:            {"nchar", colName, true},
	kwNew - firstKeyword:              {"new", unreserved, true},
	kwNext - firstKeyword:             {"next", unreserved, true},
	kwNfc - firstKeyword:              {"nfc", unreserved, true},
	kwNfd - firstKeyword:              {"nfd", unreserved, true},
	kwNfkc - firstKeyword:             {"nfkc", unreserved, true},
	kwNfkd - firstKeyword:             {"nfkd", unreserved, true},
	kwNo - firstKeyword:               {"no", unreserved, true},
	kwNone - firstKeyword:             {"none", colName, true},
	kwNormalize - firstKeyword:        {"normalize", colName, true},
	kwNormalized - firstKeyword:       {"normalized", unreserved, true},
	kwNot - firstKeyword:              {"not", reserved, true},
	kwNothing - firstKeyword:          {"nothing", unreserved, true},
	kwNotify - firstKeyword:           {"notify", unreserved, true},
	kwNotnull - firstKeyword:          {"notnull", typeFunc, false},
	kwNowait - firstKeyword:           {"nowait", unreserved, true},
	kwNull - firstKeyword:             {"null", reserved, true},
	kwNullif - firstKeyword:           {"nullif", colName, true},
	kwNulls - firstKeyword:            {"nulls", unreserved, true},
	kwNumeric - firstKeyword:          {"numeric", colName, true},
	kwObject - firstKeyword:           {"object", unreserved, true},
	kwOf - firstKeyword:               {"of", unreserved, true},
	kwOff - firstKeyword:              {"off", unreserved, true},
	kwOffset - firstKeyword:           {"offset", reserved, false},
	kwOids - firstKeyword:             {"oids", unreserved, true},
	kwOld - firstKeyword:              {"old", unreserved, true},
	kwOn - firstKeyword:               {"on", reserved, false},
	kwOnly - firstKeyword:             {"only", reserved, true},
	kwOperator - firstKeyword:         {"operator", unreserved, true},
	kwOption - firstKeyword:           {"option", unreserved, true},
	kwOptions - firstKeyword:          {"options", unreserved, true},
	kwOr - firstKeyword:               {"or", reserved, true},
	kwOrder - firstKeyword:            {"order", reserved, false},
	kwOrdinality - firstKeyword:       {"ordinality", unreserved, true},
	kwOthers - firstKeyword:           {"others", unreserved, true},
	kwOut - firstKeyword:              {"out", colName, true},
	kwOuter - firstKeyword:            {"outer", typeFunc, true},
	kwOver - firstKeyword:             {"over", unreserved, false},
	kwOverlaps - firstKeyword:         {"overlaps", typeFunc, false},
	kwOverlay - firstKeyword:          {"overlay", colName, true},
	kwOverriding - firstKeyword:       {"overriding", unreserved, true},
	kwOwned - firstKeyword:            {"owned", unreserved, true},
	kwOwner - firstKeyword:            {"owner", unreserved, true},
	kwParallel - firstKeyword:         {"parallel", unreserved, true},
	kwParameter - firstKeyword:        {"parameter", unreserved, true},
	kwParser - firstKeyword:           {"parser", unreserved, true},
	kwPartial - firstKeyword:          {"partial", unreserved, true},
	kwPartition - firstKeyword:        {"partition", unreserved, true},
	kwPassing - firstKeyword:          {"passing", unreserved, true},
	kwPassword - firstKeyword:         {"password", unreserved, true},
	kwPlacing - firstKeyword:          {"placing", reserved, true},
	kwPlans - firstKeyword:            {"plans", unreserved, true},
	kwPolicy - firstKeyword:           {"policy", unreserved, true},
	kwPosition - firstKeyword:         {"position", colName, true},
	kwPreceding - firstKeyword:        {"preceding", unreserved, true},
	kwPrecision - firstKeyword:        {"precision", colName, false},
	kwPrepare - firstKeyword:          {"prepare", unreserved, true},
	kwPrepared - firstKeyword:         {"prepared", unreserved, true},
	kwPreserve - firstKeyword:         {"preserve", unreserved, true},
	kwPrimary - firstKeyword:          {"primary", reserved, true},
	kwPrior - firstKeyword:            {"prior", unreserved, true},
	kwPrivileges - firstKeyword:       {"privileges", unreserved, true},
	kwProcedural - firstKeyword:       {"procedural", unreserved, true},
	kwProcedure - firstKeyword:        {"procedure", unreserved, true},
	kwProcedures - firstKeyword:       {"procedures", unreserved, true},
	kwProgram - firstKeyword:          {"program", unreserved, true},
	kwPublication - firstKeyword:      {"publication", unreserved, true},
	kwQuote - firstKeyword:            {"quote", unreserved, true},
	kwRange - firstKeyword:            {"range", unreserved, true},
	kwRead - firstKeyword:             {"read", unreserved, true},
	kwReal - firstKeyword:             {"real", colName, true},
	kwReassign - firstKeyword:         {"reassign", unreserved, true},
	kwRecheck - firstKeyword:          {"recheck", unreserved, true},
	kwRecursive - firstKeyword:        {"recursive", unreserved, true},
	kwRef - firstKeyword:              {"ref", unreserved, true},
	kwReferences - firstKeyword:       {"references", reserved, true},
	kwReferencing - firstKeyword:      {"referencing", unreserved, true},
	kwRefresh - firstKeyword:          {"refresh", unreserved, true},
	kwReindex - firstKeyword:          {"reindex", unreserved, true},
	kwRelative - firstKeyword:         {"relative", unreserved, true},
	kwRelease - firstKeyword:          {"release", unreserved, true},
	kwRename - firstKeyword:           {"rename", unreserved, true},
	kwRepeatable - firstKeyword:       {"repeatable", unreserved, true},
	kwReplace - firstKeyword:          {"replace", unreserved, true},
	kwReplica - firstKeyword:          {"replica", unreserved, true},
	kwReset - firstKeyword:            {"reset", unreserved, true},
	kwRestart - firstKeyword:          {"restart", unreserved, true},
	kwRestrict - firstKeyword:         {"restrict", unreserved, true},
	kwReturn - firstKeyword:           {"return", unreserved, true},
	kwReturning - firstKeyword:        {"returning", reserved, false},
	kwReturns - firstKeyword:          {"returns", unreserved, true},
	kwRevoke - firstKeyword:           {"revoke", unreserved, true},
	kwRight - firstKeyword:            {"right", typeFunc, true},
	kwRole - firstKeyword:             {"role", unreserved, true},
	kwRollback - firstKeyword:         {"rollback", unreserved, true},
	kwRollup - firstKeyword:           {"rollup", unreserved, true},
	kwRoutine - firstKeyword:          {"routine", unreserved, true},
	kwRoutines - firstKeyword:         {"routines", unreserved, true},
	kwRow - firstKeyword:              {"row", colName, true},
	kwRows - firstKeyword:             {"rows", unreserved, true},
	kwRule - firstKeyword:             {"rule", unreserved, true},
	kwSavepoint - firstKeyword:        {"savepoint", unreserved, true},
	kwSchema - firstKeyword:           {"schema", unreserved, true},
	kwSchemas - firstKeyword:          {"schemas", unreserved, true},
	kwScroll - firstKeyword:           {"scroll", unreserved, true},
	kwSearch - firstKeyword:           {"search", unreserved, true},
	kwSecond - firstKeyword:           {"second", unreserved, false},
	kwSecurity - firstKeyword:         {"security", unreserved, true},
	kwSelect - firstKeyword:           {"select", reserved, true},
	kwSequence - firstKeyword:         {"sequence", unreserved, true},
	kwSequences - firstKeyword:        {"sequences", unreserved, true},
	kwSerializable - firstKeyword:     {"serializable", unreserved, true},
	kwServer - firstKeyword:           {"server", unreserved, true},
	kwSession - firstKeyword:          {"session", unreserved, true},
	kwSessionUser - firstKeyword:      {"session_user", reserved, true},
	kwSet - firstKeyword:              {"set", unreserved, true},
	kwSetof - firstKeyword:            {"setof", colName, true},
	kwSets - firstKeyword:             {"sets", unreserved, true},
	kwShare - firstKeyword:            {"share", unreserved, true},
	kwShow - firstKeyword:             {"show", unreserved, true},
	kwSimilar - firstKeyword:          {"similar", typeFunc, true},
	kwSimple - firstKeyword:           {"simple", unreserved, true},
	kwSkip - firstKeyword:             {"skip", unreserved, true},
	kwSmallint - firstKeyword:         {"smallint", colName, true},
	kwSnapshot - firstKeyword:         {"snapshot", unreserved, true},
	kwSome - firstKeyword:             {"some", reserved, true},
	kwSql - firstKeyword:              {"sql", unreserved, true},
	kwStable - firstKeyword:           {"stable", unreserved, true},
	kwStandalone - firstKeyword:       {"standalone", unreserved, true},
	kwStart - firstKeyword:            {"start", unreserved, true},
	kwStatement - firstKeyword:        {"statement", unreserved, true},
	kwStatistics - firstKeyword:       {"statistics", unreserved, true},
	kwStdin - firstKeyword:            {"stdin", unreserved, true},
	kwStdout - firstKeyword:           {"stdout", unreserved, true},
	kwStorage - firstKeyword:          {"storage", unreserved, true},
	kwStored - firstKeyword:           {"stored", unreserved, true},
	kwStrict - firstKeyword:           {"strict", unreserved, true},
	kwStrip - firstKeyword:            {"strip", unreserved, true},
	kwSubscription - firstKeyword:     {"subscription", unreserved, true},
	kwSubstring - firstKeyword:        {"substring", colName, true},
	kwSupport - firstKeyword:          {"support", unreserved, true},
	kwSymmetric - firstKeyword:        {"symmetric", reserved, true},
	kwSysid - firstKeyword:            {"sysid", unreserved, true},
	kwSystem - firstKeyword:           {"system", unreserved, true},
	kwTable - firstKeyword:            {"table", reserved, true},
	kwTables - firstKeyword:           {"tables", unreserved, true},
	kwTablesample - firstKeyword:      {"tablesample", typeFunc, true},
	kwTablespace - firstKeyword:       {"tablespace", unreserved, true},
	kwTemp - firstKeyword:             {"temp", unreserved, true},
	kwTemplate - firstKeyword:         {"template", unreserved, true},
	kwTemporary - firstKeyword:        {"temporary", unreserved, true},
	kwText - firstKeyword:             {"text", unreserved, true},
	kwThen - firstKeyword:             {"then", reserved, true},
	kwTies - firstKeyword:             {"ties", unreserved, true},
	kwTime - firstKeyword:             {"time", colName, true},
	kwTimestamp - firstKeyword:        {"timestamp", colName, true},
	kwTo - firstKeyword:               {"to", reserved, false},
	kwTrailing - firstKeyword:         {"trailing", reserved, true},
	kwTransaction - firstKeyword:      {"transaction", unreserved, true},
	kwTransform - firstKeyword:        {"transform", unreserved, true},
	kwTreat - firstKeyword:            {"treat", colName, true},
	kwTrigger - firstKeyword:          {"trigger", unreserved, true},
	kwTrim - firstKeyword:             {"trim", colName, true},
	kwTrue - firstKeyword:             {"true", reserved, true},
	kwTruncate - firstKeyword:         {"truncate", unreserved, true},
	kwTrusted - firstKeyword:          {"trusted", unreserved, true},
	kwType - firstKeyword:             {"type", unreserved, true},
	kwTypes - firstKeyword:            {"types", unreserved, true},
	kwUescape - firstKeyword:          {"uescape", unreserved, true},
	kwUnbounded - firstKeyword:        {"unbounded", unreserved, true},
	kwUncommitted - firstKeyword:      {"uncommitted", unreserved, true},
	kwUnencrypted - firstKeyword:      {"unencrypted", unreserved, true},
	kwUnion - firstKeyword:            {"union", reserved, false},
	kwUnique - firstKeyword:           {"unique", reserved, true},
	kwUnknown - firstKeyword:          {"unknown", unreserved, true},
	kwUnlisten - firstKeyword:         {"unlisten", unreserved, true},
	kwUnlogged - firstKeyword:         {"unlogged", unreserved, true},
	kwUntil - firstKeyword:            {"until", unreserved, true},
	kwUpdate - firstKeyword:           {"update", unreserved, true},
	kwUser - firstKeyword:             {"user", reserved, true},
	kwUsing - firstKeyword:            {"using", reserved, true},
	kwVacuum - firstKeyword:           {"vacuum", unreserved, true},
	kwValid - firstKeyword:            {"valid", unreserved, true},
	kwValidate - firstKeyword:         {"validate", unreserved, true},
	kwValidator - firstKeyword:        {"validator", unreserved, true},
	kwValue - firstKeyword:            {"value", unreserved, true},
	kwValues - firstKeyword:           {"values", colName, true},
	kwVarchar - firstKeyword:          {"varchar", colName, true},
	kwVariadic - firstKeyword:         {"variadic", reserved, true},
	kwVarying - firstKeyword:          {"varying", unreserved, false},
	kwVerbose - firstKeyword:          {"verbose", typeFunc, true},
	kwVersion - firstKeyword:          {"version", unreserved, true},
	kwView - firstKeyword:             {"view", unreserved, true},
	kwViews - firstKeyword:            {"views", unreserved, true},
	kwVolatile - firstKeyword:         {"volatile", unreserved, true},
	kwWhen - firstKeyword:             {"when", reserved, true},
	kwWhere - firstKeyword:            {"where", reserved, false},
	kwWhitespace - firstKeyword:       {"whitespace", unreserved, true},
	kwWindow - firstKeyword:           {"window", reserved, false},
	kwWith - firstKeyword:             {"with", reserved, false},
	kwWithin - firstKeyword:           {"within", unreserved, false},
	kwWithout - firstKeyword:          {"without", unreserved, false},
	kwWork - firstKeyword:             {"work", unreserved, true},
	kwWrapper - firstKeyword:          {"wrapper", unreserved, true},
	kwWrite - firstKeyword:            {"write", unreserved, true},
	kwXml - firstKeyword:              {"xml", unreserved, true},
	kwXmlattributes - firstKeyword:    {"xmlattributes", colName, true},
	kwXmlconcat - firstKeyword:        {"xmlconcat", colName, true},
	kwXmlelement - firstKeyword:       {"xmlelement", colName, true},
	kwXmlexists - firstKeyword:        {"xmlexists", colName, true},
	kwXmlforest - firstKeyword:        {"xmlforest", colName, true},
	kwXmlnamespaces - firstKeyword:    {"xmlnamespaces", colName, true},
	kwXmlparse - firstKeyword:         {"xmlparse", colName, true},
	kwXmlpi - firstKeyword:            {"xmlpi", colName, true},
	kwXmlroot - firstKeyword:          {"xmlroot", colName, true},
	kwXmlserialize - firstKeyword:     {"xmlserialize", colName, true},
	kwXmltable - firstKeyword:         {"xmltable", colName, true},
	kwYear - firstKeyword:             {"year", unreserved, false},
	kwYes - firstKeyword:              {"yes", unreserved, true},
	kwZone - firstKeyword:             {"zone", unreserved, true},
}

// keywordIndex groups the keywords by first letter and length, so that a lookup compares only a
// few.
var keywordIndex = func() (index [26][maxKeyword + 1][]kind) {
	for i := range keywords {
		w := keywords[i].word
		c := &index[w[0]-'a'][len(w)]
		*c = append(*c, kind(i)+firstKeyword)
	}
	return index
}()

// maxKeyword is the length of the longest keyword.
const maxKeyword = 17

// lookupKeyword returns the token kind of a lower-case word, which is tIdent unless the word is a
// keyword.
func lookupKeyword(word string) kind {
	if len(word) == 0 || len(word) > maxKeyword || word[0] < 'a' || word[0] > 'z' {
		return tIdent
	}
	for _, k := range keywordIndex[word[0]-'a'][len(word)] {
		if keywords[k-firstKeyword].word == word {
			return k
		}
	}
	return tIdent
}
