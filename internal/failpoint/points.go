package failpoint

// Point is the name of a point between two steps: after one of them, or before the next.
type Point string

// The control plane: the log and the state.
const (
	// A server has written its promise, and the coordinator does not know yet.
	AfterPromiseWritten Point = "after-promise-written"
	// All servers have promised, and the cluster is not bootstrapped yet.
	BeforeBootstrap Point = "before-bootstrap"
	// A command has arrived and is not in the log yet.
	BeforeCommandLogged Point = "before-command-logged"
	// A command was applied, and its sender has no response yet.
	AfterCommandApplied Point = "after-command-applied"
	// A server has written entries to its log and not acknowledged them yet.
	AfterEntriesWritten Point = "after-entries-written"
	// An entry is committed and not applied yet.
	BeforeEntryApplied Point = "before-entry-applied"
	// An entry is applied, and those that wait for it are not notified yet.
	AfterEntryApplied Point = "after-entry-applied"
	// A snapshot is written and does not have its final name yet.
	BeforeSnapshotNamed Point = "before-snapshot-named"
	// A snapshot has its final name, and its entries are still in the log.
	BeforeLogTrimmed Point = "before-log-trimmed"
	// The state was replaced by a snapshot, and those that wait for changes are not notified yet.
	AfterStateRestored Point = "after-state-restored"
	// A backup was read and checked, and Raft does not have it yet.
	AfterBackupRead Point = "after-backup-read"
	// A server was elected and has not applied all earlier entries yet.
	AfterElection Point = "after-election"
)

// The control plane: jobs, events and objects.
const (
	// Placements were committed, and the agents do not know yet.
	AfterPlacement Point = "after-placement"
	// A report has arrived and is not in the log yet.
	BeforeReportLogged Point = "before-report-logged"
	// A report was accepted, and the agent has no response yet.
	AfterReportAccepted Point = "after-report-accepted"
	// A transition was committed and is not in the job's events yet.
	BeforeTransitionStored Point = "before-transition-stored"
	// A transition is in the job's events, and the leader has not noted that yet.
	AfterTransitionStored Point = "after-transition-stored"
	// Lines of an attempt are in the event log, and the agent has no response yet.
	AfterLinesStored Point = "after-lines-stored"
	// Artifacts were copied to their well-known names, and this is not recorded yet.
	AfterArtifactsPublished Point = "after-artifacts-published"
	// A job's events are in the object store, and this is not recorded yet.
	AfterArchiveStored Point = "after-archive-stored"
	// The archive is recorded, and the event log still has all events.
	AfterArchiveRecorded Point = "after-archive-recorded"
	// The event log may delete the events, and the state still has the transitions.
	BeforeTransitionsTrimmed Point = "before-transitions-trimmed"
	// A dataset is in the object store, and this is not recorded yet.
	AfterDatasetStored Point = "after-dataset-stored"
	// The files of something deleted are gone, and the state does not know.
	AfterFilesDeleted Point = "after-files-deleted"
)

// The agent.
const (
	// The agent has noted that it will run an attempt, and done nothing else yet.
	AfterAttemptRecorded Point = "after-attempt-recorded"
	// The inputs of a stage are ready, and its shim is not started yet.
	BeforeStageStart Point = "before-stage-start"
	// The stage is running, and its handle is not on disk yet.
	AfterStageStart Point = "after-stage-start"
	// A restarted agent has found a running stage and not recorded its handle yet.
	AfterStageFound Point = "after-stage-found"
	// A restarted agent has taken over a running stage and does not watch it yet.
	AfterStageAdopted Point = "after-stage-adopted"
	// The event log has acknowledged lines, and the agent has not noted its position yet.
	AfterLinesAcknowledged Point = "after-lines-acknowledged"
	// A checkpoint was uploaded and not reported yet.
	AfterCheckpointUploaded Point = "after-checkpoint-uploaded"
	// A checkpoint was reported and is still in the queue.
	AfterCheckpointReported Point = "after-checkpoint-reported"
	// The old checkpoints were deleted, and the downloaded one is not in their place yet.
	BeforeCheckpointRestored Point = "before-checkpoint-restored"
	// The stage has ended, and this is not recorded yet.
	AfterStageEnd Point = "after-stage-end"
	// A file is in the object store, and the agent has not noted that yet.
	AfterFileUploaded Point = "after-file-uploaded"
	// All artifacts were uploaded, and this is not recorded yet.
	AfterArtifactsUploaded Point = "after-artifacts-uploaded"
	// The report is on disk and not sent yet.
	BeforeReportSent Point = "before-report-sent"
	// The report was accepted, and the attempt's files are not deleted yet.
	BeforeAttemptDeleted Point = "before-attempt-deleted"
	// One of an attempt's two log files was moved to the kept logs, and the other one was not.
	BetweenSpoolMoves Point = "between-spool-moves"
	// Both log files were moved, and the attempt's folder is not deleted yet.
	AfterSpoolKept Point = "after-spool-kept"
)

// The shim and the stage.
const (
	// The shim has claimed the start and not started the command yet.
	AfterStartClaimed Point = "after-start-claimed"
	// The command is running, and the shim has not recorded its process id yet.
	AfterCommandStart Point = "after-command-start"
	// The command has ended, and its exit status is not recorded yet.
	AfterCommandEnd Point = "after-command-end"
	// Some files of a checkpoint have checksums, and others do not yet.
	DuringCheckpointSeal Point = "during-checkpoint-seal"
	// A checkpoint is complete and does not have its final name yet.
	BeforeCheckpointNamed Point = "before-checkpoint-named"
	// The adapter is written, and the stage's result is not yet.
	BeforeResultWritten Point = "before-result-written"
)

// All lists every point.
func All() []Point {
	return []Point{
		AfterPromiseWritten, BeforeBootstrap, BeforeCommandLogged,
		AfterCommandApplied, AfterEntriesWritten, BeforeEntryApplied, AfterEntryApplied,
		BeforeSnapshotNamed, BeforeLogTrimmed, AfterStateRestored, AfterBackupRead, AfterElection,
		AfterPlacement, BeforeReportLogged, AfterReportAccepted, BeforeTransitionStored, AfterTransitionStored, AfterLinesStored,
		AfterArtifactsPublished, AfterArchiveStored, AfterArchiveRecorded, BeforeTransitionsTrimmed, AfterDatasetStored, AfterFilesDeleted,
		AfterAttemptRecorded, BeforeStageStart, AfterStageStart, AfterStageFound, AfterStageAdopted, AfterLinesAcknowledged,
		AfterCheckpointUploaded, AfterCheckpointReported, BeforeCheckpointRestored,
		AfterStageEnd, AfterFileUploaded, AfterArtifactsUploaded, BeforeReportSent,
		BeforeAttemptDeleted, BetweenSpoolMoves, AfterSpoolKept,
		AfterStartClaimed, AfterCommandStart, AfterCommandEnd, DuringCheckpointSeal, BeforeCheckpointNamed, BeforeResultWritten,
	}
}
