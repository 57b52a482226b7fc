// The limits of reading the past, of troubles and of drills. ../limits.ts explains the form of the comments.

export const pastLimits = {
  // Reading the past

  /**
   * The least that `--history` accepts. Backups and new masters need the batches since a snapshot.
   * @reached The option is refused.
   */
  historyBytesMin: 64 * 1024 * 1024,
  /**
   * The least that `--archive` accepts. Programs read results from the archive.
   * @reached The option is refused.
   */
  archiveBytesMin: 16 * 1024 * 1024,
  /**
   * The share of the history's space that one compressed snapshot may take. The rest is for batches.
   * @reached It is not kept. Once the space is full, the history begins at the older of the two newest
   * snapshots.
   */
  keptSnapshotShare: 0.25,
  /**
   * The process ends after this long without a question. The process that reads the past holds a whole state.
   * @reached It ends. The next question starts it again.
   */
  pastIdleMs: 60_000,
  /**
   * How long one question about the past may take. Other questions wait behind it.
   * @reached The process is ended; `too_large`.
   * @user
   */
  pastAnswerMs: 60_000,
  /**
   * A question waits this long for its turn, which is enough for the slowest one before it. A client must hear
   * something before it takes the master for dead.
   * @reached `overloaded`.
   */
  pastTurnMs: 70_000,
  /**
   * A question is worked on for this long after its client has left. Then its process is ended. Nobody should
   * wait behind a question whose client has left.
   * @reached The process is ended.
   */
  pastAbandonedMs: 2_000,
  /**
   * Questions that wait, including the one that is being answered. The process answers one question at a time.
   * @reached `overloaded`.
   */
  pastQuestionsMax: 8,
  /**
   * A state may take this share of the machine's free memory. A question must not take the master's memory.
   * @reached `too_large`; ask another master.
   */
  pastMemoryShare: 0.5,
  /**
   * `why --waited` looks at this many moments. Each moment costs an explanation.
   * @reached A reason that held only between two moments is missed.
   */
  waitedMoments: 32,

  // Troubles and incidents

  /**
   * A trouble is journaled when it has lasted this long. What passes sooner is not worth a record.
   * @reached The trouble is journaled.
   */
  troubleAfterMs: 10_000,
  /**
   * A trouble has ended when it has been gone for this long. One that comes and goes must make few entries.
   * @reached Its end is journaled.
   */
  troubleGoneMs: 60_000,
  /**
   * What a restart, a busy moment or a short pause can cause must last this long instead, because it passes by
   * itself.
   * @reached What they can cause is journaled only now.
   */
  troubleReturnMs: 20_000,
  /**
   * What a drain, a stopped master or an autoscaler can cause must last this long. A drain, an upgrade or a new
   * machine takes time.
   * @reached What they can cause is journaled only now.
   */
  troublePlannedMs: 300_000,
  /**
   * A new leader keeps a trouble open for this long if it has seen too little to judge it.
   * @reached The trouble ends.
   */
  troubleUndecidedMs: 1_800_000,
  /**
   * The troubles of one name that are watched at a time. They must leave room for others.
   * @reached Further ones wait for a place.
   */
  troublesEachMax: 8,
  /**
   * The characters of a trouble's text, which is part of the state.
   * @reached The text is cut.
   */
  troubleTextMax: 1_000,
  /**
   * The names of tasks whose recent attempts are remembered.
   * @reached The oldest that does not fail is forgotten.
   */
  troubleTasksMax: 200,
  /**
   * Skein's share of a full disk is added up from at most this many files. Adding up files takes time.
   * @reached `DiskFull` does not say how much Skein takes.
   */
  troubleFilesMax: 200_000,
  /**
   * Failures have stopped after this long without one, or after twice their run time if that is longer. A
   * trouble must end when its failures stop.
   * @reached The failures are forgotten.
   */
  failuresQuietMs: 30_000,
  /**
   * The warning must come before submits are refused. This and the next four are also the thresholds of the
   * alerts in deploy/prometheus (X14).
   * @reached `DiskFull` begins.
   */
  diskFullShare: 0.7,
  /**
   * Finished jobs cannot leave memory before the archive has them.
   * @reached `ArchiveTrouble` begins.
   */
  archiveBehindBatches: 10_000,
  /**
   * Every submit waits for an append.
   * @reached `JournalSlow` begins if most of the waiting is in such appends.
   */
  journalSlowMs: 50,
  /**
   * Every request waits for the event loop.
   * @reached `EventLoopLag` begins if most seconds have such a lag.
   */
  eventLoopLagMs: 200,
  /**
   * Whoever makes tokens may be away for some days.
   * @reached `TokenEnding` begins.
   */
  tokenEndingMs: 604_800_000,
  /**
   * What begins this soon after an incident's beginning belongs to it. One cause has several effects.
   * @reached What begins later is another incident.
   */
  incidentJoinMs: 60_000,
  /**
   * A report lists the changes of this time before its span. Older changes seldom matter.
   * @reached They are left out of the report.
   */
  incidentBeforeMs: 600_000,
  /**
   * Incidents are found in this many of the newest rows about troubles, about masters, and about losses. The
   * list is computed for each request.
   * @reached The list says before which time incidents may be missing.
   */
  incidentRowsMax: 5_000,
  /**
   * The incidents in one list. Nobody reads more.
   * @reached The list says so. Ask for an earlier span.
   */
  incidentsListed: 200,
  /**
   * A list shows this many findings of each incident. One incident must not fill the list.
   * @reached The list says how many more its report has.
   */
  findingsListed: 4,
  /**
   * A report's command retries at most this many jobs. A command must be short enough to copy.
   * @reached The report retries the jobs with the most failures, and says how many are left.
   */
  reportJobsMax: 100,
  /**
   * A report counts harm for this much processor time, and says how far it has come. A span may hold days of
   * batches.
   * @reached The report says until when it has counted.
   */
  reportCountMs: 10_000,

  // Replays

  /**
   * The span of a replay, unless it is given.
   * @reached Give `--since`.
   */
  replaySpanMs: 86_400_000,
  /**
   * The tasks and retries of a replay. It keeps the run time of each attempt in memory.
   * @reached `too_large`; ask for a shorter span.
   * @user
   */
  replayTasksMax: 1_000_000,
  /**
   * The jobs of a replay, and the changes of workers, queues and schedules. It keeps them in memory.
   * @reached `too_large`; ask for a shorter span.
   * @user
   */
  replayJobsMax: 100_000,
  /**
   * A replay gives up after this, so that it can name a shorter span before its process is ended.
   * @reached `too_large`; ask for a shorter span.
   */
  replayMs: 40_000,
  /**
   * A job that comes this soon after the end of its program's last one is taken to have waited for it. A
   * program that waits for its jobs sends the next one at once.
   * @reached The job comes when it came.
   */
  replayFollowMs: 1_000,
  /**
   * An answer has the numbers of this many queues. An answer stays small.
   * @reached Queues with fewer tasks have no numbers of their own.
   */
  replayQueuesMax: 20,
  /**
   * A change is not shown if the replay without it differs from reality by more than this share. A replay that
   * cannot repeat reality says nothing about a change.
   * @reached The change is not shown.
   */
  replayErrorShare: 0.1,
  /**
   * Other numbers of workers are not shown if autoscaled machines did more than this share of the work. With
   * other workers, autoscaled machines would have come at other times.
   * @reached Other numbers of workers are not shown.
   */
  replayAutoscaledShare: 0.1,
  /**
   * The share of the time on slots that may be overhead. If messages take longer than tasks, the workers do not
   * set the pace.
   * @reached Other numbers of workers are not shown.
   */
  replayOverheadShare: 0.5,

  // Drills and waits

  /**
   * How long `skein status --wait` waits by default. A script that upgrades machines must stop at one that does
   * not come back.
   * @reached Exit code 6, with what is missing.
   */
  statusWaitMs: 600_000,
  /**
   * A master or worker counts after it has been present this long, which is longer than `suspectAfterMs`. The
   * leader needs up to 3 s to notice that a master or a worker is gone.
   * @reached `skein status --wait` counts it from then on.
   */
  statusSteadyMs: 4_000,
  /**
   * A standby is behind if it lacks a batch of this age. Under load, every standby lacks the newest batches.
   * @reached `skein status --wait` calls a standby behind if it lacks an older batch.
   */
  statusBehindMs: 2_000,
  /**
   * The target for the tasks of a killed worker, once the leader knows of the death.
   * @reached `skein drill` ends with exit code 1.
   */
  drillRecoveryMs: 1_000,
  /**
   * A planned hand-over must not be slower than the target for a leader that falls silent.
   * @reached `skein drill --leader` ends with exit code 1.
   */
  drillHandOverMs: 2_500,
  /**
   * A drill waits this much longer than promised, before it says that something has not happened. A drill must
   * end, even if the cluster does not recover.
   * @reached The drill says what has not happened.
   */
  drillWaitMs: 60_000,
  /**
   * How long a drill that ends waits for its workers, and then for the leader. Ctrl-C must end a drill, even
   * without a leader.
   * @reached The drill kills its workers, and the next leader ends the rest.
   */
  drillEndMs: 10_000,
} as const;
