// The limits of reading the past, of troubles and of drills. See also docs/reference/limits.md.

export const pastLimits = {
  // The history's space.
  /** The least that `--history` accepts. */
  historyBytesMin: 64 * 1024 * 1024,
  /** A compressed snapshot is kept only if it takes at most this share of the history's space. */
  keptSnapshotShare: 0.25,

  // The process that reads the past.
  /** The process ends after this long without a question. */
  pastIdleMs: 60_000,
  /** The process is ended if one question takes longer. */
  pastAnswerMs: 60_000,
  /** A question waits this long for its turn, which is enough for the slowest one before it. */
  pastTurnMs: 70_000,
  /** A question is worked on for this long after its client has left. Then its process is ended. */
  pastAbandonedMs: 2_000,
  /** Questions that wait, including the one that is being answered. */
  pastQuestionsMax: 8,
  /** A state may take this share of the machine's free memory. */
  pastMemoryShare: 0.5,
  /** `why --waited` looks at this many moments. */
  waitedMoments: 32,

  // Troubles and incidents.
  /** A trouble is journaled when it has lasted this long, and has ended when it has been gone for this long. */
  troubleAfterMs: 10_000,
  troubleGoneMs: 60_000,
  /** What a restart, a busy moment or a short pause can cause must last this long instead. */
  troubleReturnMs: 20_000,
  /** What a drain, a stopped master or an autoscaler can cause must last this long. */
  troublePlannedMs: 300_000,
  /** A new leader keeps a trouble open for this long if it has seen too little to judge it. */
  troubleUndecidedMs: 1_800_000,
  /** The troubles of one name that are watched at a time, and the characters of a trouble's text. */
  troublesEachMax: 8,
  troubleTextMax: 1_000,
  /** The names of tasks whose recent attempts are remembered. */
  troubleTasksMax: 200,
  /** Skein's share of a full disk is added up from at most this many files. */
  troubleFilesMax: 200_000,
  /** Failures have stopped after this long without one, or after twice their run time if that is longer. */
  failuresQuietMs: 30_000,
  /** These are also the thresholds of the alerts in deploy/prometheus (X14). */
  diskFullShare: 0.7,
  archiveBehindBatches: 10_000,
  journalSlowMs: 50,
  eventLoopLagMs: 200,
  tokenEndingMs: 604_800_000,
  /** What begins this soon after an incident's beginning belongs to it. */
  incidentJoinMs: 60_000,
  /** A report lists the changes of this time before its span. */
  incidentBeforeMs: 600_000,
  /** Incidents are found in this many of the newest rows about troubles, about masters, and about losses. */
  incidentRowsMax: 5_000,
  incidentsListed: 200,
  /** A list shows this many findings of each incident. */
  findingsListed: 4,
  /** A report's command retries at most this many jobs. */
  reportJobsMax: 100,
  /** A report counts harm for this much processor time, and says how far it has come. */
  reportCountMs: 10_000,

  // Replays.
  /** The span of a replay, unless it is given. */
  replaySpanMs: 86_400_000,
  /** Retries count as tasks, and changes of workers, queues and schedules count as jobs. */
  replayTasksMax: 1_000_000,
  replayJobsMax: 100_000,
  /** A replay gives up after this, so that it can name a shorter span before its process is ended. */
  replayMs: 40_000,
  /** A job that comes this soon after the end of its program's last one is taken to have waited for it. */
  replayFollowMs: 1_000,
  /** An answer has the numbers of this many queues. */
  replayQueuesMax: 20,
  /** A change is not shown if the replay without it differs from reality by more than this share. */
  replayErrorShare: 0.1,
  /** Other numbers of workers are not shown if autoscaled machines did more than this share of the work. */
  replayAutoscaledShare: 0.1,
  /** Nor are they if more than this share of the time on slots was overhead. */
  replayOverheadShare: 0.5,

  // Drills and waits.
  /** How long `skein status --wait` waits by default. */
  statusWaitMs: 600_000,
  /** A master or worker counts after it has been present this long, which is longer than `suspectAfterMs`. */
  statusSteadyMs: 4_000,
  /** A standby is behind if it lacks a batch of this age. */
  statusBehindMs: 2_000,
  /** What a drill holds its times against: after the leader has given up a worker, and after a step-down. */
  drillRecoveryMs: 1_000,
  drillHandOverMs: 2_500,
  /** A drill waits this much longer than promised, before it says that something has not happened. */
  drillWaitMs: 60_000,
  /** How long a drill that ends waits for its workers, and then for the leader. */
  drillEndMs: 10_000,
} as const;
