package review

import (
	"slices"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/plan"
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

const writtenFilesLost = "written_files_lost"

// row is one finding. Programs depend on its code, so a released code never changes.
type row struct {
	code    string
	class   object.FindingClass
	meaning string // for the reference
	stage   stage
	find    func(*reviewer, *state.Snapshot, *object.Plan) // nil if only Finding reports it
}

// table has all findings, in the order in which plans show them.
var table = []row{
	{
		code: plan.FindingWritesGivenUp, class: object.FindingData,
		meaning: "A `removed` block lets a stateful set run on older data.",
	},
	{
		code: plan.FindingDataHidden, class: object.FindingData,
		meaning: "A mount with data is removed, or changes its path or directory.",
	},
	{
		code: "pod_ranges_exhausted", class: object.FindingNotice, stage: ofChanges, find: (*reviewer).warnOfExhaustedRanges,
		meaning: "Some nodes cannot run pods, because the network has no pod addresses left for them.",
	},
	{
		code: "service_without_target", class: object.FindingNotice, stage: ofChanges, find: (*reviewer).warnOfSelectors,
		meaning: "A service selects no pod, no pod with its target port, or no single set with a primary.",
	},
	{
		code: "no_ingress_node", class: object.FindingNotice, stage: ofChanges, find: (*reviewer).warnOfUnservedIngresses,
		meaning: "The cluster has no node that could serve an ingress.",
	},
	{
		code: "password_over_http", class: object.FindingNotice, stage: ofChanges, find: (*reviewer).warnOfPlainPasswords,
		meaning: "An ingress accepts passwords over HTTP, although its site redirects to HTTPS.",
	},
	{
		code: "scheduler_unavailable", class: object.FindingNotice, stage: ofChanges, find: (*reviewer).warnOfAbsentSchedulers,
		meaning: "Pods name a scheduler that does not exist or has no identity.",
	},
	{
		code: "registry_secret_ambiguous", class: object.FindingNotice, stage: ofChanges, find: (*reviewer).warnOfAmbiguousLogins,
		meaning: "A registry secret does not say which of a pod's registries it is for.",
	},
	{
		code: "lease_too_short", class: object.FindingNotice, stage: ofChanges, find: (*reviewer).warnOfShortLeases,
		meaning: "A value of `stop_when_cut_off` is rounded up.",
	},
	{
		code: "backup_passphrase_changes", class: object.FindingNotice, stage: ofChanges, find: (*reviewer).warnOfChangedPassphrases,
		meaning: "A backup gets a passphrase that its store may not know.",
	},
	{
		code: "backup_passphrase_readable", class: object.FindingNotice, stage: ofChanges, find: (*reviewer).warnOfPassphraseReaders,
		meaning: "Users who are not administrators can read the passphrase of a cluster-wide backup.",
	},
	{
		code: "directory_shared_by_workloads", class: object.FindingNotice, stage: ofChanges, find: (*reviewer).warnOfRivalWriters,
		meaning: "Two workloads can write the same directory of a node.",
	},
	{
		code: "directory_shared_by_pods", class: object.FindingNotice, stage: ofChanges, find: (*reviewer).warnOfCrowding,
		meaning: "Several pods of a workload write the same directory of a node.",
	},
	{
		code: "stops_first", class: object.FindingNotice, stage: ofChanges, find: (*reviewer).announceStopsFirst,
		meaning: "A pod stops before its successor starts, because only one may write their data.",
	},
	{
		code: "volume_name_taken", class: object.FindingNotice, stage: ofChanges, find: (*reviewer).warnOfTakenVolumeNames,
		meaning: "The volume of a new member gets a suffix, because a renamed set has its usual name.",
	},
	{
		code: "readers_keep_old_content", class: object.FindingNotice, stage: ofChanges, find: (*reviewer).warnOfOldContent,
		meaning: "Pods without a rollout keep the former content of a config map or secret.",
	},
	{
		code: "daemon_set_without_nodes", class: object.FindingNotice, stage: ofChanges, find: (*reviewer).warnOfIdleDaemonSets,
		meaning: "The constraints of a daemon set exclude all nodes.",
	},
	{
		code: "members_wait_for_node", class: object.FindingNotice, stage: ofChanges, find: (*reviewer).warnOfAwaitedNodes,
		meaning: "Members of a changed set are on a lost node.",
	},
	{
		code: "workload_without_pods", class: object.FindingNotice, stage: ofChanges, find: (*reviewer).warnOfNoReplicas,
		meaning: "A workload loses its `autoscale` block while it has no pods.",
	},
	{
		code: "probe_accepts_broken_site", class: object.FindingNotice, stage: ofChanges, find: (*reviewer).warnOfLenientProbes,
		meaning: "A readiness probe accepts a site that answers every visitor with an error.",
	},
	{
		code: "archive_region_wrong", class: object.FindingNotice, stage: ofChanges, find: (*reviewer).warnOfArchiveRegions,
		meaning: "Version 1 of the PostgreSQL module signs its requests for the wrong region.",
	},
	{
		code: "archive_found_by_name", class: object.FindingNotice, stage: ofChanges, find: (*reviewer).warnOfNamedArchives,
		meaning: "With that version, another server can take over the archive.",
	},
	{
		code: "archive_abandoned", class: object.FindingNotice, stage: ofChanges, find: (*reviewer).warnOfAbandonedArchives,
		meaning: "An archive gets another location or passphrase.",
	},
	{
		code: "one_off_command_stops", class: object.FindingNotice, stage: ofChanges, find: (*reviewer).warnOfStoppedCommands,
		meaning: "A command of `berth run` loses its workload or volume.",
	},
	{
		code: "pod_already_unschedulable", class: object.FindingNotice, stage: ofChanges, find: (*reviewer).warnOfUnplacedPods,
		meaning: "A pod had no node before the plan.",
	},
	{
		code: "empty_dir_lost", class: object.FindingNotice, stage: ofChanges | ofOperation, find: (*reviewer).warnOfLostData,
		meaning: "Pods are replaced that have written to an `empty_dir`, which is temporary.",
	},
	{
		code: "restarts_other_workloads", class: object.FindingNotice, stage: ofEffects, find: (*reviewer).warnOfRestarts,
		meaning: "The plan restarts workloads that it does not change.",
	},
	{
		code: "breaks_references", class: object.FindingNotice, stage: ofEffects, find: (*reviewer).warnOfBrokenReferences,
		meaning: "Objects that the plan does not change lose what they refer to.",
	},
	{
		code: plan.FindingReplacesRollout, class: object.FindingNotice, stage: ofEffects, find: (*reviewer).warnOfSuperseded,
		meaning: "The plan takes the place of an unfinished revision.",
	},
	{
		code: "members_share_node", class: object.FindingNotice, stage: ofForecast, find: (*reviewer).warnOfCrowdedMembers,
		meaning: "A drain puts so many members on one node that the others are no majority.",
	},
	{
		code: "host_port_moves", class: object.FindingNotice, stage: ofForecast, find: (*reviewer).warnOfMovedHostPorts,
		meaning: "A host port moves to another node.",
	},
	{
		code: "backup_ends", class: object.FindingNotice, stage: ofForecast, find: (*reviewer).warnOfEndedBackups,
		meaning: "No backup covers a volume any longer.",
	},
	{
		code: "backup_blocked", class: object.FindingNotice, stage: ofForecast, find: (*reviewer).warnOfBlockedBackups,
		meaning: "A backup cannot run, or would interrupt a service each time.",
	},
	{
		code: "found_data_unused", class: object.FindingNotice, stage: ofForecast, find: (*reviewer).warnOfFoundCopies,
		meaning: "A volume starts empty, although a recovery has found data with its name.",
	},
	{
		code: "backup_entry_empty", class: object.FindingNotice, stage: ofForecast, find: (*reviewer).warnOfEmptyEntries,
		meaning: "An entry of a backup matches no volume.",
	},
	{
		code: writtenFilesLost, class: object.FindingData, stage: ofForecast, find: (*reviewer).warnOfLostFiles,
		meaning: "A pod stops that has written data outside its volumes.",
	},
	{
		code: "written_files_kept", class: object.FindingNotice, stage: ofForecast, find: (*reviewer).announceKeptFiles,
		meaning: "A rollback, restore, drain or move stops such a pod.",
	},
	{
		code: "written_files_copied", class: object.FindingNotice, stage: ofForecast, find: (*reviewer).announceCopiedFiles,
		meaning: "A new volume gets such data.",
	},
	{
		code: "written_files_unknown", class: object.FindingNotice, stage: ofForecast, find: (*reviewer).warnOfUnknownFiles,
		meaning: "A node may have missed such data.",
	},
	{
		code: "overwrites_manual_change", class: object.FindingOverwrite, stage: ofForecast, find: (*reviewer).warnOfUndoneEdits,
		meaning: "An apply resets a field that a person has changed.",
	},
	{
		code: "overwrites_variables", class: object.FindingOverwrite, stage: ofForecast, find: (*reviewer).warnOfLostVariables,
		meaning: "Variables lose their source, and get defaults.",
	},
	{
		code: "overwrites_promotion", class: object.FindingOverwrite, stage: ofForecast, find: (*reviewer).warnOfLostRelease,
		meaning: "The checkout replaces a release file.",
	},
	{
		code: "failed_before", class: object.FindingNotice, stage: ofForecast, find: (*reviewer).warnOfFailedInputs,
		meaning: "The same configuration has failed.",
	},
	{
		code: plan.FindingOverwritesRelease, class: object.FindingOverwrite,
		meaning: "The checkout lacks the running commit, or undoes a rollback. See `protect_releases`.",
	},
	{
		code: plan.FindingForecastFails, class: object.FindingFailure,
		meaning: "The rollout would fail.",
	},
	{
		code: plan.FindingRequestsFail, class: object.FindingOutage, stage: ofForecast, find: (*reviewer).warnOfGaps,
		meaning: "A service or a route has no ready pod for some time.",
	},
	{
		code: plan.FindingRequestsWait, class: object.FindingNotice, stage: ofForecast, find: (*reviewer).announceHeldGaps,
		meaning: "That time is so short that a route's requests wait.",
	},
	{
		code: "switchover", class: object.FindingNotice, stage: ofForecast, find: (*reviewer).announceSwitchovers,
		meaning: "Clients wait while a primary hands over its role.",
	},
	{
		code: "scale_down_outage", class: object.FindingOutage, stage: ofForecast, find: (*reviewer).warnOfShrinking,
		meaning: "A scale-down removes the primary or the majority of a stateful set. It needs `--allow-outage`.",
	},
	{
		code: "nodes_lose_access", class: object.FindingNotice, stage: ofForecast, find: (*reviewer).warnOfClosedServices,
		meaning: "Network policies close a service to the programs on the nodes.",
	},
	{
		code: "policy_deleted_late", class: object.FindingNotice, stage: ofForecast, find: (*reviewer).warnOfLateDeletions,
		meaning: "A service switches to pods whose network policy is deleted only afterwards.",
	},
	{
		code: "connections_denied", class: object.FindingOutage, stage: ofForecast, find: (*reviewer).warnOfDeniedConnections,
		meaning: "A network policy denies a connection that a workload is configured to make.",
	},
	{
		code: "stays_degraded", class: object.FindingNotice, stage: ofForecast, find: (*reviewer).warnOfDegraded,
		meaning: "A workload still lacks ready pods after the plan.",
	},
	{
		code: "rollout_may_time_out", class: object.FindingNotice, stage: ofForecast, find: (*reviewer).warnOfSlowPods,
		meaning: "The rollout fails if its pods start as slowly as earlier ones.",
	},
	{
		code: "restore_in_progress", class: object.FindingNotice, stage: ofForecast, find: (*reviewer).warnOfRestores,
		meaning: "A volume in an affected namespace is being restored.",
	},
	{
		code: "blocks_other_releases", class: object.FindingNotice, stage: ofForecast, find: (*reviewer).warnOfBlockedReleases,
		meaning: "The plan takes the CPU or memory that the next rollout of another stack's deployment needs.",
	},
	{
		code: "revert_would_fail", class: object.FindingNotice, stage: ofForecast, find: (*reviewer).warnOfFailingRevert,
		meaning: "Berth could not revert the plan.",
	},
	{
		code: "revert_stops_ready_pods", class: object.FindingNotice, stage: ofForecast, find: (*reviewer).announceRevertFloors,
		meaning: "A revert may have to stop ready pods to free capacity.",
	},
}

// Finding returns a diagnostic as the finding with a code. It is for callers that know more than the state and the plan.
func Finding(code string, d object.Diagnostic) object.Diagnostic {
	return rowOf(code).label(d)
}

func rowOf(code string) row {
	return table[slices.IndexFunc(table, func(r row) bool { return r.code == code })]
}

func (r row) label(d object.Diagnostic) object.Diagnostic {
	d.Severity, d.Finding, d.Class = object.SeverityWarning, r.code, r.class
	return d
}
