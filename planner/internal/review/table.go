package review

import (
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// stage is the part of a plan that has to be known before a row is evaluated.
type stage int

const (
	ofChanges stage = 1 << iota
	ofOperation
	ofEffects
	ofForecast
)

type row struct {
	stage stage
	find  func(*reviewer, *state.Snapshot, *object.Plan)
}

// table has all findings, in the order in which plans show them.
var table = []row{
	{ofChanges, (*reviewer).warnOfExhaustedRanges},
	{ofChanges, (*reviewer).warnOfSelectors},
	{ofChanges, (*reviewer).warnOfUnservedIngresses},
	{ofChanges, (*reviewer).warnOfPlainPasswords},
	{ofChanges, (*reviewer).warnOfAbsentSchedulers},
	{ofChanges, (*reviewer).warnOfAmbiguousLogins},
	{ofChanges, (*reviewer).warnOfShortLeases},
	{ofChanges, (*reviewer).warnOfChangedPassphrases},
	{ofChanges, (*reviewer).warnOfPassphraseReaders},
	{ofChanges, (*reviewer).warnOfRivalWriters},
	{ofChanges, (*reviewer).warnOfCrowding},
	{ofChanges, (*reviewer).announceStopsFirst},
	{ofChanges, (*reviewer).warnOfTakenVolumeNames},
	{ofChanges, (*reviewer).warnOfOldContent},
	{ofChanges, (*reviewer).warnOfIdleDaemonSets},
	{ofChanges, (*reviewer).warnOfAwaitedNodes},
	{ofChanges, (*reviewer).warnOfNoReplicas},
	{ofChanges, (*reviewer).warnOfLenientProbes},
	{ofChanges, (*reviewer).warnOfArchiveRegions},
	{ofChanges, (*reviewer).warnOfStoppedCommands},
	{ofChanges, (*reviewer).warnOfUnplacedPods},
	{ofChanges | ofOperation, (*reviewer).warnOfLostData},
	{ofEffects, (*reviewer).warnOfRestarts},
	{ofEffects, (*reviewer).warnOfBrokenReferences},
	{ofEffects, (*reviewer).warnOfSuperseded},
	{ofForecast, (*reviewer).warnOfCrowdedMembers},
	{ofForecast, (*reviewer).warnOfMovedHostPorts},
	{ofForecast, (*reviewer).warnOfEndedBackups},
	{ofForecast, (*reviewer).warnOfBlockedBackups},
	{ofForecast, (*reviewer).warnOfFoundCopies},
	{ofForecast, (*reviewer).warnOfEmptyEntries},
	{ofForecast, (*reviewer).warnOfLostDatabases},
	{ofForecast, (*reviewer).warnOfGaps},
	{ofForecast, (*reviewer).announceSwitchovers},
	{ofForecast, (*reviewer).warnOfShrinking},
	{ofForecast, (*reviewer).warnOfClosedServices},
	{ofForecast, (*reviewer).warnOfDeniedConnections},
	{ofForecast, (*reviewer).warnOfDegraded},
	{ofForecast, (*reviewer).warnOfSlowPods},
	{ofForecast, (*reviewer).warnOfRestores},
	{ofForecast, (*reviewer).warnOfFailingRevert},
	{ofForecast, (*reviewer).announceRevertFloors},
}
