// Every limit in the system. Sizes are in bytes and times in milliseconds. See also docs/reference/limits.md.

const kib = 1024;
const mib = 1024 * kib;

export const limits = {
  /** The largest input or result that is sent and journaled inline. Larger ones are stored by hash. */
  inlineBytesMax: 16 * kib,
  /** A stored payload above this size is a blob, and workers keep it. */
  blobBytesAbove: 64 * kib,
  /** One part of a job's inputs, which is one journal entry. The limit keeps batches and turns short. */
  partBytesMax: 256 * kib,
  /** The files in one stored input. Its line lists them, and must fit into a part. */
  filesPerInputMax: 2_000,
  /** One batch, which is written with one fsync. */
  batchBytesMax: 1 * mib,
  /** One stored payload: it is hashed and copied in one piece. */
  payloadBytesMax: 512 * mib,
  /** A task's input plus the results it references. A slot reads it as one string, and V8's limit is 512 MiB. */
  inputBytesMax: 256 * mib,
  /** The levels of a JSON body. More could overflow the stack of code that walks the value. */
  nestingMax: 256,
  /** A command's stdin is stored in pieces of this size, so that no process holds all of it in memory. */
  stdinPieceBytes: 16 * mib,
  /** 2 GiB in total. */
  stdinPiecesMax: 128,
  /** The files and folders of `--in`. The job's settings list them. */
  commandFilesMax: 256,
  /** The files of one result, such as those in `$SKEIN_OUT`. One entry lists them, and must fit into a batch. */
  resultFilesMax: 10_000,
  /** Payloads of up to 64 KiB that travel in one request. Their hashes must fit into a URL of 8 KiB. */
  smallPayloadsMax: 100,
  /** A bundle of user code. */
  bundleBytesMax: 64 * mib,
  /** A worker removes a bundle that it has not used for this long. */
  bundleUnusedMs: 7 * 24 * 3_600_000,
  /** Tasks of one job: column indexes and counts stay well inside 32 bits. */
  tasksPerJobMax: 10_000_000,
  /** Tasks in one range order or outcome block: about a millisecond of work for a slot. */
  blockTasksMax: 256,
  /** Tasks that one range entry may touch, so that applying it takes at most 5 ms (K7). */
  sliceTasksMax: 10_000,
  /** Without `--slots-max`, a worker runs this many attempts at once for each core, and at least `slotsLeast`. */
  slotsPerCore: 16,
  slotsLeast: 32,
  /** The highest value of `--slots-max`. */
  slotsMax: 10_000,
  /** Attempts sent ahead, per slot. */
  aheadPerSlotMax: 1_024,
  /** A worker with few slots may still be sent this many attempts ahead, to keep it busy during commits. */
  aheadPerWorker: 8_192,
  /** Inputs sent ahead, per worker. They wait in the leader's socket and in the worker's memory. */
  aheadBytesMax: 16 * mib,
  /** Measured run time that may be sent ahead, per slot. */
  aheadMs: 100,
  /** Jobs per class that placement checks individually because their tasks avoid certain workers. */
  headTasksMax: 64,
  /** A class that has waited this long reserves a worker. */
  reserveAfterMs: 60_000,
  /** The total size of the requests held during an election, and how long they are held. */
  heldBytesMax: 16 * mib,
  heldMs: 5_000,
  /** How long a read with `atLeast` waits for the master to apply that batch. */
  atLeastMs: 5_000,
  /** Elections that the state remembers. Any older batch is assumed to belong to this journal. */
  electionsMax: 1_000,
  /** Master addresses that a client remembers, whether configured or discovered. */
  mastersKnownMax: 16,
  /** Requests waiting for a turn of the loop. Beyond this, submits are told to retry later. */
  inboxBytesMax: 64 * mib,
  /** The estimated size of the state. Beyond this, submits are refused with 429. */
  stateBytesMax: 2_048 * mib,
  /** The number of recent idempotency keys remembered per client. */
  clientWindow: 1_024,
  clientForgottenMs: 3_600_000,
  userKeyMs: 24 * 3_600_000,
  userKeysMax: 1_000_000,
  /** An open job is closed when its client has been silent for this long. */
  openJobSilenceMs: 600_000,
  /** Finished jobs and tasks kept in memory before they are retired to the archive. */
  finishedJobsMax: 1_000,
  finishedTasksMax: 2_000_000,
  finishedMs: 24 * 3_600_000,
  /** A stored payload is freed after it has been unreferenced for this long. */
  payloadGraceMs: 600_000,
  /** Names under which values are kept. */
  namesMax: 100_000,
  /** The results of an ended job stay at least this long, even if the workers' disks are full. */
  resultsKeptMs: 24 * 3_600_000,
  /** A task whose worker could not get its input waits this long. The wait doubles up to the maximum. */
  noInputDelayMs: 10_000,
  noInputDelayMaxMs: 60_000,
  /** A task fails if no copy of its input has been reachable for this long. */
  inputGoneMs: 600_000,
  /** A task fails when this many of its results have named the same file that is not stored. */
  resultLossesMax: 5,
  /** A task is poison once this many different workers have died while running it. */
  deathsMax: 3,
  /** How long a worker may be silent before it is suspect, and then lost. */
  suspectAfterMs: 3_000,
  lostAfterMs: 15_000,
  exitDialMs: 300,
  /**
   * A worker that has had no session for this long is dialed repeatedly, because it may have died while no
   * master was connected. A live worker always answers, since its port stays open until its process exits.
   */
  confirmExitMs: 1_000,
  /** A worker that gave work back unasked gets none for this long, because it would return that too. */
  returnedRestMs: 1_000,
  incarnationChangesMax: 3,
  incarnationWindowMs: 60_000,
  /** The brake, which delays declaring workers lost when many go silent at once (L8). */
  brakeShare: 0.3,
  brakeWorkersMin: 3,
  brakeWindowMs: 10_000,
  brakeMs: 60_000,
  /** How long (in cluster time) lost workers are remembered, and how many. */
  lostWorkerMs: 24 * 3_600_000,
  lostWorkersMax: 10_000,
  /** The leader's lease, and how soon an idle leader renews it. */
  leaseMs: 1_500,
  renewMs: 500,
  /** A standby campaigns after this much silence, plus `rankMs` for each standby ranked before it. */
  standAfterMs: 1_650,
  rankMs: 100,
  /**
   * How often a candidate checks for a stopped master that holds the journal's lock. It acts on the second
   * hit.
   */
  stoppedLookMs: 100,
  /** A standby that doubts the leader's digest campaigns this much later than the others. */
  doubtMs: 3_000,
  /** After a handover to another master, a standby waits this long per rank. */
  resignedMs: 200,
  /** In a term younger than this, a dropped connection does not start an election. Silence still does. */
  termMinMs: 500,
  /** A standby that has been away for this long is removed from the list of masters until it returns. */
  masterForgottenMs: 600_000,
  /** The heartbeat interval between masters. Changes are reported twice as often. */
  peerBeatMs: 500,
  /** The timeout for redialing the leader after a dropped connection. */
  peerDialMs: 300,
  /** With --listen, a connection that sends no request for this long is closed. */
  silentConnectionMs: 10_000,
  /** A payload must reach a second master within this time, or its sender has to retry. */
  payloadSpreadMs: 5_000,
  /** A result or a copy is given up after failing for this long. A result waits longer for a full disk. */
  storePatienceMs: 120_000,
  /** Results that masters cannot store may use this much of a worker's disk before they hold up other work. */
  unstoredBytesMax: 2_048 * mib,
  /** A worker that restarts within this time causes no copying. */
  repairAfterMs: 30_000,
  /** Copies that a worker sends at a time for repairs and drains. It receives as many. */
  repairsMax: 2,
  /** How long an ordered copy of a blob may make no progress. */
  copyStuckMs: 10_000,
  /** The peers that the leader names for one blob. */
  blobPeersMax: 10,
  /** An uploaded blob stays this long, even if nothing names it. */
  uploadKeptMs: 3_600_000,
  /** How long a grant opens the port of a worker. */
  grantMs: 3_600_000,
  /** How full the workers' disks may be on average before old results go. */
  oldResultsPercent: 80,
  /** Concurrent downloads of payloads from each other master. */
  payloadCopiesMax: 4,
  /** How often a master checks for referenced payloads that it lacks. */
  payloadLookMs: 5_000,
  /** How long a new master tries to reach others to copy their data. Then it starts with what it has. */
  catchUpMs: 15_000,
  /** A larger difference between the masters' wall clocks raises an alarm. */
  clockSkewMs: 1_000,
  /** After a start or a jump, the wall clock must run this long before it ends delays and backoffs. */
  clockSteadyMs: 30_000,
  /** Waits that begin this soon after the wall clock was set back go by cluster time alone. */
  clockDoubtedMs: 10 * 60_000,
  /** A shorter backoff goes by cluster time alone. */
  backoffByWallMs: 10_000,
  /** Callers get `outcome_unknown` when an append has been unresolved for this long. */
  outcomeUnknownMs: 5_000,
  /** Captured output of one attempt. */
  logBytesMax: 64 * mib,
  /** Log pushes from a worker (docs/logs.md): the interval, bytes per request, and bytes per second. */
  logPushMs: 200,
  logPushBytesMax: 1 * mib,
  logPushSecondBytes: 16 * mib,
  /** Log bytes and attempts that a worker buffers in memory for pushing. The rest is read from its disk. */
  logShipBytesMax: 8 * mib,
  logShipAttemptsMax: 50_000,
  /** Pushed bytes waiting for a master's disk. Beyond this, workers are told to retry later. */
  logIntakeBytesMax: 16 * mib,
  /** Log retention on a master, and the approximate size of each file. */
  logsMs: 7 * 24 * 3_600_000,
  logsBytesMax: 2_000 * mib,
  logSegmentBytes: 64 * mib,
  /** A longer line counts as several in searches. */
  logLineBytesMax: 1 * mib,
  logTailLinesMax: 10_000,
  /** An error recorded in an outcome. A longer message and stack are truncated and marked as such. */
  errorBytesMax: 8 * kib,
  /** A worker's spool of outcomes that no master has taken. */
  spoolBytesMax: 256 * mib,
  /** Reports that a worker has sent but the leader has not recorded. A larger report is sent alone. */
  unrecordedBytesMax: 16 * mib,
  /** A frame of a worker session. */
  frameBytesMax: 8 * mib,
  /** The padding of a network probe. It fills several packets on any link. */
  probeBytesMax: 64 * 1024,
  /** A master whose state may be older than this reports that it is not ready. */
  readyLagMs: 5_000,
  /** Queues that metrics show by name. The rest are combined. */
  queuesShownMax: 100,
  /** Live bytes buffered for one stream reader. A slower reader continues from disk. */
  readerBytesMax: 1 * mib,
  /** An event reader that reads nothing for this long is disconnected. It can resume from its position. */
  viewerStuckMs: 60_000,
  /** Streams of events that a master serves at a time. */
  viewersMax: 5_000,
  /** Individual jobs that one event stream may follow. */
  viewerJobsMax: 32,
  /** Timeline rows of one kind per window. Further events are only counted (docs/reference/events.md). */
  timelineRowsMax: 100,
  timelineWindowMs: 10_000,
  /** Timeline rows kept for job events. The same number is kept for all other events. */
  timelineKeptRows: 200_000,
  /** How often the digest of the state is written to the journal. */
  digestBatches: 1_024,
  digestMs: 60_000,
  /** A snapshot is taken after the journal has grown by this much. */
  snapshotBytes: 64 * mib,
  snapshotBatches: 20_000,
  /** Archive retention for retired jobs: outcomes, attempts, and stored inputs and results. */
  archiveMs: 30 * 24 * 3_600_000,
  archiveBytesMax: 10_000 * mib,
  /** History retention. */
  historyMs: 7 * 24 * 3_600_000,
  historyBytesMax: 2_000 * mib,
  /** The journal or disk usage at which a trim stops waiting for the history. */
  trimAnywayAt: 0.5,
  /** The journal or disk usage at which submits are refused, dispatch slows, and dispatch stops (J7). */
  refuseSubmitsAt: 0.8,
  /** Logs are refused first. */
  refuseLogsAt: 0.7,
  slowDispatchAt: 0.8,
  stopDispatchAt: 0.9,
  /** A master's disk counts as full with less free space than this. Large payloads may not use the reserve. */
  diskReserveBytes: 64 * mib,
  /** The time between asking a cancelled attempt to stop and killing it. */
  killGraceMs: 5_000,
  /** A slot is replaced when earlier tasks have left this share of its memory in use. */
  leftBehindShare: 0.5,
  /** The chunks of a blob. Readers tell each other which ones they have. */
  chunksMax: 4_096,
  /** The peers that a reader uses for one blob. */
  fetchPeersKeptMax: 16,
  /** The chunks of one blob that a reader requests at a time. */
  chunkRequestsMax: 16,
  /** The chunks that a worker sends at a time. */
  chunkAnswersMax: 8,
  /** How long a request for a chunk waits for its turn. */
  chunkQueueMs: 1_000,
  /** A chunk is late after this time, or after four times the usual time if that is longer. */
  chunkLateMs: 2_000,
  /** How long a reader waits for the next byte from a worker. */
  peerSilentMs: 10_000,
  /** How long a connection to a worker's port may be idle, or a worker may take no bytes. */
  peerStalledMs: 60_000,
  /** How long a worker waits for a master that passes on a program's paused upload or download. */
  relayStalledMs: 3_600_000,
  /** The connections to a worker's port. */
  peerConnectionsMax: 4_096,
  /** The further connections that a worker forwards from gateways to its replicas. */
  forwardedConnectionsMax: 16_384,
  /** The connections of a worker's replicas and tasks to `SKEIN_URL`. */
  tunnelConnectionsMax: 8_192,
  /** The lifetime of a one-time login code (`skein ui`), and how many may be valid at once. */
  loginCodeMs: 60_000,
  loginCodesMax: 64,
  /** How long a master waits for the journal to check a token that it has not seen before. */
  tokenCheckMs: 3_000,
  /** The refused requests that a master logs per minute and reason. */
  refusalsLoggedMax: 20,
  /** A browser's session. */
  loginMs: 7 * 24 * 3_600_000,
  /** Tokens and invitations in the state, ended ones included. Workers cannot take the reserved places. */
  tokensMax: 20_000,
  tokensReserved: 1_000,
  /** An ended token is remembered at least this long, and after that until its place is needed. */
  endedTokenMs: 24 * 3_600_000,
  /** The default lifetime of an invitation. */
  invitationMs: 3_600_000,
  /** Labels of a job or worker. */
  labelsMax: 32,
  labelCharsMax: 256,
  /** Jobs that one job may wait for. */
  dependenciesMax: 64,
  /** A list filter, which must fit in a URL and is evaluated for every row. */
  filterCharsMax: 2_000,
  filterTermsMax: 32,
  filterValuesMax: 64,

  // Services: the rules of the core.
  servicesMax: 1_000,
  /** The replicas of one service. */
  replicasMax: 1_000,
  routesMax: 32,
  /** The versions that a service keeps beside its current and its next one. */
  oldVersionsMax: 5,
  /** A new version becomes the current one when all its replicas have been ready for this long. */
  versionProvenMs: 30_000,
  /** A new version has failed when its replicas have ended this often. */
  versionEndsMax: 3,
  /** A new version has failed when there has been no room for it for this long. */
  versionRoomMs: 15 * 60_000,
  /** The first and the longest delay before a replica that keeps ending starts again. */
  restartMs: 1_000,
  restartMaxMs: 30_000,
  /** After this time of service, the delays of a replica's restarts begin anew. */
  restartsForgottenMs: 60_000,
  /** A replica is replaced after it was sick for this long. Each further one waits twice as long. */
  sickMs: 60_000,
  sickMaxMs: 3_600_000,

  // Services: what the leader knows of gateways.
  /** The leader forgets a gateway that has been silent for this long. */
  gatewayForgottenMs: 60_000,
  /** The processes of gateways that a leader knows at a time. */
  gatewaysMax: 1_000,
  /** The body of a gateway's beat, and that of a deploy. */
  beatBytesMax: 2 * 1024 * 1024,
  deployBytesMax: 512 * 1024,

  // Services: replicas on a worker.
  /** A worker checks each replica this often. */
  healthCheckMs: 5_000,
  /** A check fails after this time. After a failure, checks follow each other at this interval. */
  healthTimeoutMs: 3_000,
  /** A replica is sick after this many failed checks in a row. */
  healthFailuresMax: 3,
  /** A replica's port is not given out again for this long, because an old table may still name it. */
  portRestMs: 10 * 60_000,
  /** A worker that a signal ends stops its replicas after this time without a leader. */
  replicasAloneMs: 2_000,
  /** The tasks that a served module exports. */
  functionsMax: 256,
  /** The input of a call of a function. */
  callInputBytesMax: 32 * mib,

  // Services: gateways.
  /** A gateway speaks to the leader at least this often. */
  gatewayBeatMs: 1_000,
  /** The connections of clients to one gateway, with WebSockets. */
  gatewayConnectionsMax: 20_000,
  /** A stopping gateway waits this long for its calls. */
  gatewayDrainMs: 30_000,
  /** A call waits this long for a new gateway's first table. */
  firstTableMs: 2_000,
  /** The headers of a call's request or response. */
  callHeadBytesMax: 32 * 1_024,
  /** The headers of a call must arrive within this time. */
  callHeadMs: 10_000,
  /** A client's idle connection is kept this long. */
  clientIdleMs: 620_000,
  /** A client that owes bytes of its request, or takes none of the response, is waited for this long. */
  clientStalledMs: 60_000,
  /** After an early response, the rest of the request is read for this long. */
  discardBodyMs: 5_000,
  /** The requests that a client may send ahead on one connection. */
  pipelinedMax: 128,
  /** The calls that wait for one service at one gateway. */
  callsWaitingMax: 1_000,
  /** A call waits this long for a replica, unless its service is waking up. */
  callWaitMs: 10_000,
  /** A connection to a replica must open within this time. */
  replicaConnectMs: 1_000,
  /** How long an idle connection to a command or to a module is kept. */
  commandIdleMs: 1_000,
  moduleIdleMs: 4_000,
  /** After this many failed connections in a row, a replica is left alone. */
  breakerFailuresMax: 3,
  /** The first and the longest time for which it is left alone. */
  breakerMs: 1_000,
  breakerMaxMs: 30_000,
  /** A body up to this size is kept, so that its call can be sent again. */
  resendBytesMax: 64 * 1_024,
  /** The budget for broken calls: one in this many is sent again, and some each second in any case. */
  callsPerResend: 10,
  resendsPerSecond: 10,
  resendsSavedMax: 1_000,
  /** Once in this time, all calls that a replica has may be sent again outside the budget. */
  resendBurstMs: 10_000,

  // Services: programs that call them.
  /** A call or a deploy waits this long for a gateway, if none takes connections. */
  gatewayWaitMs: 10_000,
  /** Programs avoid a gateway that the leader has not heard for this long, and deploys do not wait for it. */
  gatewaySilentMs: 3_000,
  /** A program that makes calls asks this often which gateways there are. */
  gatewayListMs: 5_000,

  // Services: scaling.
  /** A service whose range begins at 0 sleeps after this time without a call. */
  sleepAfterMs: 5 * 60_000,
  /** The leader looks at the load of services, and `skein autoscale` speaks to it, this often. */
  scalingLookMs: 1_000,
  /** A service shrinks to its highest need of this time. Each shrink makes the time four times as long. */
  scaleDownMs: 60_000,
  scaleDownMaxMs: 10 * 60_000,
  /** The pools that a leader knows, and the machines of one pool. */
  poolsMax: 100,
  poolMachinesMax: 1_000,
  /** A pool gets enough machines to finish the waiting work within this time. */
  poolHorizonMs: 60_000,
  /** The assumed run time of a job's tasks until one has ended. */
  poolRunUnknownMs: 10_000,
  /** A pool grows when work has waited for `poolWaitMs`, and at most doubles in `poolGrowMs`. */
  poolWaitMs: 5_000,
  poolGrowMs: 30_000,
  /** A pool loses one machine in `poolShrinkMs`, once it has had one too many for `poolIdleMs`. */
  poolIdleMs: 5 * 60_000,
  poolShrinkMs: 60_000,
  /** A machine is removed if it has not joined in this time, or if its worker has been lost for this time. */
  poolJoinMs: 10 * 60_000,
  poolLostMs: 60_000,
  /** Another command may serve a pool when the first has been silent for this long. */
  poolLeaseMs: 15_000,
  /** The run time of a script that adds or removes a machine, and how many run at once. */
  poolScriptMs: 5 * 60_000,
  poolScriptsMax: 8,
  /** The first and the longest delay after a machine could not be added or removed. */
  poolRetryMs: 10_000,
  poolRetryMaxMs: 30 * 60_000,

  // Flows.
  /** The children of one task, and how deeply children may be nested. */
  childrenMax: 10_000,
  childDepthMax: 16,
  /** A worker gets no more parents of one task and class while this many of them sleep there. */
  asleepMax: 32,
  /** The connections of one slot's `ctx.skein`. Half of them may wait for children. */
  slotConnectionsMax: 32,
  /** Tasks that ask end as failed this long after the first one of their job began to ask. */
  askMs: 7 * 86_400_000,

  // Schedules.
  schedulesMax: 10_000,
  scheduleEveryMinMs: 1_000,
  /** With `missed: "none"`, a run that is later than this is skipped. */
  scheduleLateMs: 60_000,
  /** If the leader's clock steps back by more than this, schedules are planned anew. */
  scheduleStepBackMs: 3_600_000,
  /** The leader reads the wall clock at least this often while a schedule waits. */
  scheduleLookMs: 1_000,
  scheduleRunsAtOnce: 100,

  // Rates.
  /** A start may come this much later than its rate allowed, without delaying the next ones. */
  rateStepMs: 100,
  /** The most starts in a rate's period, and the longest period. */
  rateCountMax: 1_000_000,
  ratePeriodMaxMs: 365 * 86_400_000,
  /** Concurrency keys that have a rate. */
  rateKeysMax: 100_000,

  // Gangs.
  gangMax: 1_024,
  /** How long a member tries to reach another, and how long two members may both wait to send. */
  gangContactMs: 60_000,
  /** How long after a broken connection the waits for that rank reject. */
  gangBrokenMs: 1_000,
  gangMessageBytesMax: 256 * mib,
  /** A member starts no further message to a rank that has this much of it unread. */
  gangUnreadBytesMax: 32 * mib,
  /** The connections to a member's port beyond one for each rank. */
  gangStrangersMax: 64,
  /** A worker gets at most this many members of a gang, or one for each cpu if that is more. */
  membersPerWorkerMax: 32,
  /** A gang starts again at once after this many short rounds in a row that were nobody's fault. Then it pauses. */
  roundsAtOnce: 3,

  // The past. Its other limits are in past/past-limits.ts.
  /** The open troubles that the state keeps. */
  troublesMax: 32,
} as const;
