// Limits on queries of past state, alerts, replays and drills.
// ../limits.ts describes the format of the comments.

import { mib } from "./units.ts";

export const pastLimits = {
  // Reading the past

  /**
   * Minimum size accepted by `--history`. Backups and new masters need the batches since the last snapshot.
   * @reached The option is rejected.
   * @user
   */
  historyBytesMin: 64 * mib,
  /**
   * Minimum size accepted by `--archive`. Clients read results from the archive.
   * @reached The option is rejected.
   * @user
   */
  archiveBytesMin: 16 * mib,
  /**
   * Maximum fraction of the history's space that one compressed snapshot can use. The rest is for batches.
   * @reached The snapshot is not retained. Once the space is full, the history starts at the older of the two newest
   * snapshots.
   */
  keptSnapshotShare: 0.25,
  /**
   * Idle timeout of the process that serves queries of past state, which holds an entire state in memory.
   * @reached The process exits, and the next query restarts it.
   */
  pastIdleMs: 60_000,
  /**
   * Timeout for one query of past state. Other queries wait behind it.
   * @reached `too_large`, and the query process is terminated.
   * @user
   */
  pastAnswerMs: 60_000,
  /**
   * How long a query can stay queued. This outlasts the slowest query ahead of it, but ensures a response before the
   * client presumes the master dead.
   * @reached `overloaded`.
   */
  pastTurnMs: 70_000,
  /**
   * How long a query keeps running after its client disconnects, so that other queries do not wait behind an
   * abandoned one.
   * @reached The query process is terminated.
   */
  pastAbandonedMs: 2_000,
  /**
   * Maximum number of pending queries, including the running one. Queries run one at a time.
   * @reached `overloaded`.
   */
  pastQuestionsMax: 8,
  /**
   * Maximum fraction of the machine's free memory that a past state can use, so that a query cannot starve the master
   * of memory.
   * @reached `too_large`; query another master.
   */
  pastMemoryShare: 0.5,
  /**
   * Number of points in time that `why --waited` samples. Each sample computes an explanation.
   * @reached A reason that applied only between two samples is missed.
   */
  waitedMoments: 32,

  // Stalled work

  /**
   * How long work that is due can go without progress, if its task is usually quick.
   * @reached `skein status` reports a stall. The work is not interrupted.
   */
  stallMs: 60_000,
  /**
   * Like `stallMs`, but as a multiple of the task's usual duration, which is the median of its recent attempts. The
   * longer of the two times applies.
   * @reached `skein status` reports a stall.
   */
  stallFactor: 5,
  /**
   * Replaces `stallMs` for a task whose usual duration is unknown.
   * @reached `skein status` reports a stall.
   */
  stallUnknownMs: 900_000,
  /**
   * How long output can postpone `WorkStalled` for a task whose usual duration is unknown.
   * @reached `WorkStalled` is raised although the task still prints.
   */
  stallOutputMs: 3_600_000,
  /**
   * How long due work can go without progress, without a worker or with only failures before it is critical. A
   * queue's `stallAfter` overrides it.
   * @reached The status is bad, and `skein doctor` fails. The work is not interrupted.
   */
  stallAfterMs: 600_000,
  /**
   * Maximum `stallAfter` of a queue. The minimum is one minute.
   * @reached The setting is rejected.
   * @user
   */
  stallAfterMaxMs: 30 * 86_400_000,

  // Alerts and incidents

  /**
   * How long an alert must persist before it is journaled. Shorter ones are not worth recording.
   * @reached The alert is journaled.
   */
  alertAfterMs: 10_000,
  /**
   * How long an alert must be absent before it is considered resolved, so that a flapping alert writes few
   * entries.
   * @reached The end of the alert is journaled.
   */
  alertResolveMs: 60_000,
  /**
   * Replaces `alertAfterMs` for alerts that a restart, a load spike or a short pause can cause, since those
   * resolve on their own.
   * @reached The alert is journaled.
   */
  alertGraceMs: 20_000,
  /**
   * Replaces `alertAfterMs` for alerts that a drain, a stopped master or an autoscaler can cause, since drains,
   * upgrades and new machines take time.
   * @reached The alert is journaled.
   */
  alertPlannedMs: 300_000,
  /**
   * How long a new leader keeps an alert open while it has too little data to evaluate it.
   * @reached The alert is closed.
   */
  alertUndecidedMs: 1_800_000,
  /**
   * Maximum number of alerts with the same name that are tracked concurrently, to leave space for others.
   * @reached Further alerts are tracked when there is space. `ManyTasksFailing` reports further failing tasks.
   */
  alertsEachMax: 8,
  /**
   * Maximum length of an alert's description, which is stored in the state.
   * @reached The description is truncated.
   */
  alertTextMax: 1_000,
  /**
   * Maximum number of task names whose recent attempts are tracked.
   * @reached The oldest task that is not failing is evicted.
   */
  alertTasksMax: 200,
  /**
   * Maximum number of files scanned to compute Skein's usage of a full disk, since scanning is slow.
   * @reached `DiskFull` does not report Skein's usage.
   */
  alertFilesMax: 200_000,
  /**
   * Time without a failure after which failures are considered to have stopped, unless twice their run time is
   * longer. This lets their alert end.
   * @reached The failure count is reset.
   */
  failuresQuietMs: 30_000,
  /**
   * Number of recent jobs by which a named task is judged. It is failing if more than half of them are.
   * @reached Older jobs no longer count.
   */
  failingJobsMax: 20,
  /**
   * Number of failing jobs that a named task needs to be reported, since one or two may only have bad inputs.
   * @reached `TaskFailing` is raised if they are the majority of its recent jobs.
   */
  failingJobsMin: 3,
  /**
   * How long a named task counts as failing after its last failure, if no job succeeds. A failure at night must
   * still be visible in the morning.
   * @reached `TaskFailing` ends.
   */
  failingQuietMs: 86_400_000,
  /**
   * Disk usage that triggers a warning, before submits are rejected. This limit and the next four are also the
   * thresholds of the rules in deploy/prometheus (X14).
   * @reached `DiskFull` is raised.
   */
  diskFullShare: 0.7,
  /**
   * Maximum archive lag, in batches. Finished jobs cannot be evicted from memory until they are archived.
   * @reached `ArchiveTrouble` is raised.
   */
  archiveBehindBatches: 10_000,
  /**
   * Latency above which an append counts as slow. Every submit waits for an append.
   * @reached `JournalSlow` is raised if slow appends account for most of the wait time.
   */
  journalSlowMs: 50,
  /**
   * Event loop lag that counts as excessive. Every request waits for the event loop.
   * @reached `EventLoopLag` is raised if the lag is this high in most seconds.
   */
  eventLoopLagMs: 200,
  /**
   * How long before a token expires a warning is raised. The admin who can replace it may be unavailable for several
   * days.
   * @reached `TokenEnding` is raised.
   */
  tokenEndingMs: 604_800_000,
  /**
   * Window after the start of an incident in which new findings are grouped with it. One cause often has several
   * effects.
   * @reached A later finding starts a new incident.
   */
  incidentJoinMs: 60_000,
  /**
   * How far before its time range a report lists changes. Older changes are rarely relevant.
   * @reached Older changes are omitted from the report.
   */
  incidentBeforeMs: 600_000,
  /**
   * Number of recent timeline rows searched for incidents, for each of alerts, masters and losses. The list is
   * computed on every request.
   * @reached The list reports the time before which incidents may be missing.
   */
  incidentRowsMax: 5_000,
  /**
   * Maximum number of incidents per list, which keeps it readable.
   * @reached The list is marked as truncated. Request an earlier time range.
   */
  incidentsListed: 200,
  /**
   * Maximum number of findings listed per incident, so that one incident cannot fill the list.
   * @reached The list shows how many more are in the incident's report.
   */
  findingsListed: 4,
  /**
   * Maximum number of jobs in a report's suggested retry command, which must be short enough to copy.
   * @reached The command covers the jobs with the most failures, and the report shows how many remain.
   */
  reportJobsMax: 100,
  /**
   * CPU time that a report can spend computing an incident's impact. Its time range can cover days of batches.
   * @reached The report shows the time up to which the impact was computed.
   */
  reportCountMs: 10_000,

  // Replays

  /**
   * Default time range of a replay.
   * @reached Pass `--since`.
   */
  replaySpanMs: 86_400_000,
  /**
   * Maximum number of tasks and retries in a replay, which holds each attempt's run time in memory.
   * @reached `too_large`; request a shorter time range.
   * @user
   */
  replayTasksMax: 1_000_000,
  /**
   * Maximum number of jobs and of worker, queue and schedule changes in a replay, which holds them in memory.
   * @reached `too_large`; request a shorter time range.
   * @user
   */
  replayJobsMax: 100_000,
  /**
   * Timeout for a replay. It expires early enough to suggest a shorter time range before the query process is
   * terminated.
   * @reached `too_large`; request a shorter time range.
   * @user
   */
  replayMs: 40_000,
  /**
   * A job submitted this soon after its client's previous job finished is assumed to have waited for that job. A
   * client that awaits its jobs submits the next one immediately.
   * @reached The job is replayed at its original submit time.
   */
  replayFollowMs: 1_000,
  /**
   * Maximum number of queues with their own statistics in a replay, which keeps the response small.
   * @reached The queues with the fewest tasks are not reported individually.
   */
  replayQueuesMax: 20,
  /**
   * Maximum deviation of the baseline replay from what actually happened. A replay that cannot reproduce the past
   * cannot predict the effect of a change.
   * @reached The prediction is not shown.
   */
  replayErrorShare: 0.1,
  /**
   * Maximum fraction of the work done by autoscaled machines. With a different worker count, those machines would
   * have been added at different times.
   * @reached Predictions for other worker counts are not shown.
   */
  replayAutoscaledShare: 0.1,
  /**
   * Maximum fraction of slot time spent on overhead. If messaging takes longer than the tasks, the workers are not
   * the bottleneck.
   * @reached Predictions for other worker counts are not shown.
   */
  replayOverheadShare: 0.5,

  // Drills and waits

  /**
   * Default timeout for `skein status --wait`, so that a rolling upgrade stops at a machine that does not return.
   * @reached The command exits with code 6 and reports what is missing.
   */
  statusWaitMs: 600_000,
  /**
   * How long a master or worker must be present before it counts. This exceeds `suspectAfterMs`, because the leader
   * needs up to 3 s to detect that one is gone.
   * @reached `skein status --wait` starts counting it.
   */
  statusSteadyMs: 4_000,
  /**
   * Age of a missing batch at which a standby counts as lagging. Under load, every standby lacks the newest batches.
   * @reached `skein status --wait` reports the standby as behind.
   */
  statusBehindMs: 2_000,
  /**
   * Target recovery time for a killed worker's tasks, measured from when the leader detects its death.
   * @reached `skein drill` exits with code 1.
   */
  drillRecoveryMs: 1_000,
  /**
   * Target time for a planned handover, which must not be slower than failover from an unresponsive leader.
   * @reached `skein drill --leader` exits with code 1.
   */
  drillHandOverMs: 2_500,
  /**
   * How long a drill waits beyond a target before it reports a failure. A drill must finish even if the cluster does
   * not recover.
   * @reached The drill reports what did not happen.
   */
  drillWaitMs: 60_000,
  /**
   * How long a stopping drill waits for its workers, and then for the leader. Ctrl-C must stop a drill even if there
   * is no leader.
   * @reached The drill kills its workers, and the next leader cleans up the rest.
   */
  drillEndMs: 10_000,
} as const;
