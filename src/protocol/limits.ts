// The limits of the cluster. Sizes are in bytes and times in milliseconds. Those of the past are in
// past/past-limits.ts.
//
// `npm run reference` makes docs/reference/all-limits.md from these comments. Each says what is limited and why,
// and `@reached` says what happens then. `@user` also puts a limit into docs/reference/limits.md.

const kib = 1024;
const mib = 1024 * kib;

export const limits = {
  // Jobs and their values

  /**
   * The largest input or result that is sent and journaled inline. Larger ones are stored by hash.
   * @reached An inline input is refused with `too_large`. The SDK and workers store large values automatically.
   * @user
   */
  inlineBytesMax: 16 * kib,
  /**
   * Masters keep stored payloads up to this size. For them, the messages of workers would cost more than the
   * bytes.
   * @reached The payload is a blob, and workers keep it.
   */
  blobBytesAbove: 64 * kib,
  /**
   * One part of a job's inputs, which is one journal entry. Small parts keep batches and turns short.
   * @reached `too_large`. The SDK and the API split inputs into parts.
   */
  partBytesMax: 256 * kib,
  /**
   * One batch, which is written with one fsync.
   * @reached Requests wait for the next batch.
   */
  batchBytesMax: 1 * mib,
  /**
   * One stored input or result. It is hashed and copied in one piece.
   * @reached `too_large` for an upload, `result_too_large` for a result.
   * @user
   */
  payloadBytesMax: 512 * mib,
  /**
   * The files in one stored input. Its line lists them, and must fit into a part.
   * @reached `too_large`. Store the files as one folder, or pass `job.outputs`.
   * @user
   */
  filesPerInputMax: 2_000,
  /**
   * A task's input plus the results it references. A slot reads it as one string, and V8's limit is 512 MiB.
   * @reached The task fails with `bad_input` and is not retried. `skein map` stops with `too_large` at a longer
   * line, row or JSON value.
   * @user
   */
  inputBytesMax: 256 * mib,
  /**
   * The levels of a JSON body. More could overflow the stack of code that walks the value.
   * @reached `bad_request`. The SDK and the CLI send inputs as lines, and refuse with `bad_input` at some
   * thousand levels.
   * @user
   */
  nestingMax: 256,
  /**
   * A command's stdin is stored in pieces of this size, so that no process holds all of it in memory. A pipe
   * gets one piece back for its next reader.
   * @reached A new piece starts, and the pipe gets nothing back.
   */
  stdinPieceBytes: 16 * mib,
  /**
   * The pieces of a command's stdin, which takes up to 2 GiB on the disks of the masters and its worker.
   * @reached `too_large`.
   * @user
   */
  stdinPiecesMax: 128,
  /**
   * The files and folders of `--in`. The job's settings list them, and a folder counts once.
   * @reached `invalid`.
   * @user
   */
  commandFilesMax: 256,
  /**
   * The files of one result, such as those in `$SKEIN_OUT`. One entry lists them, and must fit into a batch.
   * @reached A command fails with `bad_result`, and a function with `result_too_large`. Pack the files, or
   * `put` their folder.
   * @user
   */
  resultFilesMax: 10_000,
  /**
   * The largest result that is searched for images and files for the dashboard. The files' own bytes do not count.
   * @reached `too_large`. The dashboard offers the result itself as a download.
   */
  searchedResultBytesMax: 8 * mib,
  /**
   * The files of a result whose first bytes are read to find an image. After half as many, only files with an
   * image's name count. Each read may ask a worker.
   * @reached The task counts as having no image.
   */
  imageFilesMax: 16,
  /**
   * The largest image in a contact sheet. A browser holds all images in view at their full size.
   * @reached `too_large`. The file can still be downloaded.
   */
  imageBytesMax: 32 * mib,
  /**
   * Payloads of up to 64 KiB that travel in one request. Their hashes must fit into a URL of 8 KiB.
   * @reached The next request takes the rest.
   */
  smallPayloadsMax: 100,
  /**
   * One bundle of a task's code. Every worker loads it.
   * @reached `too_large`.
   * @user
   */
  bundleBytesMax: 64 * mib,
  /**
   * How long a worker keeps a bundle that it does not use. Unused bundles would fill its disk.
   * @reached The worker removes the bundle and fetches it again if needed.
   */
  bundleUnusedMs: 7 * 24 * 3_600_000,
  /**
   * The tasks of one job. Column indexes and counts must fit easily in 32 bits.
   * @reached `too_large`.
   * @user
   */
  tasksPerJobMax: 10_000_000,
  /**
   * The estimated size of the state, which lives in the master's heap.
   * @reached `overloaded`; retry in 5 s.
   * @user
   */
  stateBytesMax: 2_048 * mib,
  /**
   * The share of that size from which delayed jobs are refused, so that they cannot shut out other work.
   * @reached `overloaded`; retry in 60 s.
   * @user
   */
  delayedShare: 0.8,
  /**
   * The part of the leader's heap that each job needs, with room for its key and for garbage. Node's default
   * heap of 2 to 4 GiB thus holds one to two million jobs.
   * @reached `overloaded`; retry in 5 s. Raise `--max-old-space-size` in the masters' `NODE_OPTIONS`.
   * @user
   */
  heapBytesPerJob: 2 * kib,
  /**
   * The specs that no job uses anymore, and that the state keeps for later jobs. Replays depend on this number.
   * @reached The oldest is stored again when a job needs it.
   */
  unusedKindsMax: 4_096,
  /**
   * The requests that wait in memory for a turn of the loop.
   * @reached `overloaded`; retry in 1 s. Results are still accepted.
   * @user
   */
  inboxBytesMax: 64 * mib,
  /**
   * The labels of a job or worker. They are compared at every placement.
   * @reached `invalid`.
   * @user
   */
  labelsMax: 32,
  /**
   * The characters of one label's value. Labels are compared at every placement.
   * @reached `invalid`.
   * @user
   */
  labelCharsMax: 256,
  /**
   * The jobs that one job may wait for. Each is checked when an upstream job ends.
   * @reached `invalid`.
   * @user
   */
  dependenciesMax: 64,
  /**
   * How long the client of an open job may be silent. Without a client, the job would stay forever.
   * @reached The job is closed, or cancelled (`client_gone`) if its client asked for that.
   * @user
   */
  openJobSilenceMs: 600_000,
  /**
   * Callers get `outcome_unknown` when an append has been unresolved for this long. Users will not wait longer
   * for an unresponsive journal.
   * @reached `outcome_unknown`; retry with the same key.
   */
  outcomeUnknownMs: 5_000,
  /**
   * The workers that may die while they run one task. A task that kills workers must not kill them all.
   * @reached The task fails with `poison`.
   * @user
   */
  deathsMax: 3,

  // Idempotency keys

  /**
   * The recent idempotency keys that are remembered for each SDK client.
   * @reached An older request is refused with `key_expired`.
   */
  clientWindow: 1_024,
  /**
   * The submits that share one request.
   * @reached `invalid`. The SDK sends another request.
   */
  groupMembersMax: 256,
  /**
   * The jobs that one request to wait may name.
   * @reached `invalid`. The SDK sends another request, which takes over the first.
   */
  waitJobsMax: 1_000,
  /**
   * The body of a request that many submits or waits share.
   * @reached `too_large`. The SDK sends large submits alone.
   */
  groupBytesMax: 1 * mib,
  /**
   * The jobs of one request to enqueue.
   * @reached `invalid`. The producer sends another request.
   * @user
   */
  enqueueJobsMax: 1_000,
  /**
   * The jobs of one request for their results.
   * @reached `invalid`. Split the jobs across several requests.
   * @user
   */
  namedResultsMax: 100,
  /**
   * The body of a request to enqueue.
   * @reached `too_large`. The producer sends another request.
   * @user
   */
  enqueueBytesMax: 4 * mib,
  /**
   * The input of an enqueued job, as JSON. It is journaled with the job, and stays in memory until the job ends.
   * @reached `too_large`. Store the data elsewhere, and enqueue its address.
   * @user
   */
  enqueueInputBytesMax: 256 * kib,
  /**
   * How far ahead the time of a named job may be: five years. A later one is usually a mistake of units.
   * @reached `invalid`.
   * @user
   */
  enqueueAheadMaxMs: 1_827 * 24 * 3_600_000,
  /**
   * The id that a caller gives to a job. It must fit into a URL.
   * @reached `invalid`.
   * @user
   */
  callerIdCharsMax: 255,
  /**
   * The JSON of a spec that the members of a group share. A master copies it for each of them.
   * @reached `too_large`. The SDK sends such a submit alone.
   */
  groupSpecCharsMax: 8 * kib,
  /**
   * The tasks of a job whose outcomes come with the line for its end.
   * @reached The client reads the job's outcomes with a request of their own.
   */
  smallJobTasksMax: 100,
  /**
   * How long a client may be inactive, in cluster time.
   * @reached The client's keys are forgotten.
   */
  clientForgottenMs: 3_600_000,
  /**
   * The lifetime of an idempotency key that a user chose. Keys are kept in memory.
   * @reached The key is forgotten.
   * @user
   */
  userKeyMs: 24 * 3_600_000,
  /**
   * The keys that users chose. They are kept in memory.
   * @reached `overloaded`; retry in 60 s.
   * @user
   */
  userKeysMax: 1_000_000,

  // Retention and disk space

  /**
   * The finished jobs that are kept in memory.
   * @reached The oldest are retired to the archive.
   */
  finishedJobsMax: 1_000,
  /**
   * The finished tasks that are kept in memory.
   * @reached The oldest are retired to the archive.
   */
  finishedTasksMax: 2_000_000,
  /**
   * How long a finished job stays in memory. Users mostly look at it on the same day.
   * @reached The job is retired.
   */
  finishedMs: 24 * 3_600_000,
  /**
   * How long retired jobs are kept, with their outcomes, attempts, and stored inputs and results.
   * @reached The jobs are forgotten, and payloads that only they used are freed.
   * @user
   */
  archiveMs: 30 * 24 * 3_600_000,
  /**
   * The shortest time for which a queue keeps its ended jobs. Their callers need time to fetch the results.
   * @reached A shorter `keep` is refused.
   * @user
   */
  keepMsMin: 3_600_000,
  /**
   * The retired jobs whose stored inputs and results are kept. Each takes memory on the masters.
   * @reached Those of the oldest job are freed before its 30 days are over.
   * @user
   */
  keptJobsMax: 1_000_000,
  /**
   * The archive's size on disk. `--archive` changes it.
   * @reached The oldest jobs are forgotten.
   * @user
   */
  archiveBytesMax: 10_000 * mib,
  /**
   * The timeline rows of one kind in one window.
   * @reached Further events are counted, and one row reports how many were omitted.
   */
  timelineRowsMax: 100,
  /**
   * The length of the window for `timelineRowsMax`.
   * @reached Further events are counted, and one row reports how many were omitted.
   */
  timelineWindowMs: 10_000,
  /**
   * The timeline rows kept for jobs and attempts. The same number is kept for `user.asked` with `data.freed`,
   * for `data.named` with `schedule.changed`, and for all other events.
   * @reached The oldest are pruned. Streams that resume from there are reset.
   */
  timelineKeptRows: 200_000,
  /**
   * A stored payload is freed after it has been unreferenced for this long. An upload arrives before the submit
   * that references it.
   * @reached An unreferenced payload is freed.
   */
  payloadGraceMs: 600_000,
  /**
   * A worker that restarts within this time causes no copying.
   * @reached The leader replaces the copies of the lost worker.
   */
  repairAfterMs: 30_000,
  /**
   * Copies that a worker sends at a time for repairs and drains. It receives as many.
   * @reached Further copies wait.
   */
  repairsMax: 2,
  /**
   * How long an ordered copy of a blob may make no progress.
   * @reached Another worker gets the order.
   */
  copyStuckMs: 10_000,
  /**
   * The peers that the leader names for one blob.
   * @reached Each reader gets its own choice.
   */
  blobPeersMax: 10,
  /**
   * An uploaded blob stays this long, even if nothing names it. The submit that uses it comes later.
   * @reached It is freed, and a submit gets `payload_missing`.
   * @user
   */
  uploadKeptMs: 3_600_000,
  /**
   * The largest blob that PostgreSQL keeps for a cluster without a bucket.
   * @reached A larger blob has two copies on machines, and is lost with them. With `--store`, the bucket keeps it.
   */
  databaseBlobBytesMax: 16 * mib,
  /**
   * How long a grant opens the port of a worker.
   * @reached The reader asks the leader again.
   */
  grantMs: 3_600_000,
  /**
   * How full the workers' disks may be on average before old results go.
   * @reached The results of the oldest ended jobs are freed.
   */
  oldResultsPercent: 80,
  /**
   * The names under which values are kept. Every master has all of them in memory.
   * @reached A new name is refused with `conflict`. Names can still be replaced.
   * @user
   */
  namesMax: 100_000,
  /**
   * The results of an ended job stay at least this long, even if the workers' disks are full. Users need time
   * to read them.
   * @reached Its blobs may be freed if the workers' disks are full.
   * @user
   */
  resultsKeptMs: 24 * 3_600_000,
  /**
   * The first wait of a task whose worker could not get its input (`no_input`). Each further wait is twice as
   * long.
   * @reached The task is ready again.
   */
  noInputDelayMs: 10_000,
  /**
   * The longest such wait. A task should notice soon that its data is back.
   * @reached The wait stops growing.
   */
  noInputDelayMaxMs: 60_000,
  /**
   * How long no copy of a task's input may be reachable. A machine with the only copy has time to reboot.
   * @reached The task fails with `payload_gone`.
   * @user
   */
  inputGoneMs: 600_000,
  /**
   * A task fails when this many of its results have named the same file that is not stored. A task that passes
   * on a lost file cannot make it again.
   * @reached The task fails with `payload_gone`.
   */
  resultLossesMax: 5,
  /**
   * How far back the past can be read, unless `--history` is given.
   * @reached Older batches are deleted, up to a kept snapshot.
   * @user
   */
  historyMs: 7 * 24 * 3_600_000,
  /**
   * The history's size on disk, with its snapshots. `--history` changes it.
   * @reached Older batches are deleted, up to a kept snapshot.
   * @user
   */
  historyBytesMax: 2_000 * mib,
  /**
   * The growth of the journal between snapshots. A starting master reads about this much.
   * @reached A snapshot is taken, and the journal is trimmed.
   */
  snapshotBytes: 64 * mib,
  /**
   * The batches between snapshots. A starting master reads about this many.
   * @reached A snapshot is taken, and the journal is trimmed.
   */
  snapshotBatches: 20_000,
  /**
   * The time between two cluster checkpoints on PostgreSQL. A deleted job stays in the older one and the journal.
   * @reached The leader makes one, however little has happened.
   */
  clusterCheckpointMs: 24 * 3_600_000,
  /**
   * The batches after which masters compare their states.
   * @reached A digest is written to the journal.
   */
  digestBatches: 1_024,
  /**
   * How often the masters of a quiet cluster compare their states.
   * @reached A digest is written to the journal.
   */
  digestMs: 60_000,
  /**
   * The usage of the journal's quota or the disk at which logs are refused. They are refused before work is.
   * @reached Log pushes get `overloaded`. Workers keep the logs and push later.
   * @user
   */
  refuseLogsAt: 0.7,
  /**
   * The usage of the journal's quota or the disk at which submits are refused. Outcomes and trims must still
   * fit.
   * @reached Submits get `journal_full`; retry in 10 s.
   * @user
   */
  refuseSubmitsAt: 0.8,
  /**
   * The usage at which dispatch slows (J7). Outcomes and trims must still fit.
   * @reached Only 64 tasks are assigned per turn.
   */
  slowDispatchAt: 0.8,
  /**
   * The usage at which dispatch stops. Outcomes and trims must still fit.
   * @reached Nothing is assigned. Results are still accepted.
   * @user
   */
  stopDispatchAt: 0.9,
  /**
   * The free space that the journal, its trims, and the archive need to keep working.
   * @reached The disk counts as full. A payload above 1 MiB that would use the reserve gets `journal_full`.
   */
  diskReserveBytes: 64 * mib,
  /**
   * The journal or disk usage at which a trim stops waiting for the history. A history that cannot be written
   * must not fill the journal.
   * @reached Trims proceed, and the history reports the gap.
   */
  trimAnywayAt: 0.5,
  /**
   * The default of `--database-max`, which limits the live bytes of Skein's tables in PostgreSQL. SQL cannot see free
   * disk space. The database's disk needs twice as much.
   * @reached It counts as the journal's quota. No result is dropped for it.
   * @user
   */
  databaseBytesMax: 10 * 1_024 * mib,
  /**
   * The least `--database-max`. One stored blob may take this much.
   * @reached The option is refused.
   */
  databaseBytesMin: 16 * mib,
  /**
   * The usage of `--database-max` from which logs and history give way to jobs.
   * @reached The oldest logs leave the database, and then the oldest history. The masters' disks keep theirs.
   * @user
   */
  databaseDropsAt: 0.6,
  /**
   * The share of `--database-max` that deleted values and checkpoints may take on top of it, until their grace ends.
   * @reached The rest counts as used, for up to two hours.
   */
  databaseLeavingShare: 0.5,
  /**
   * The compressed logs that PostgreSQL keeps, for at most `logsMs`.
   * @reached The oldest leave the database. The masters' disks keep theirs.
   * @user
   */
  databaseLogsBytesMax: 256 * mib,
  /**
   * How long the leader collects logs for one write to PostgreSQL.
   * @reached The logs are written.
   */
  logFlushMs: 2_000,
  /**
   * The logs that may wait in a master's memory for PostgreSQL.
   * @reached The oldest of them stay on disks only, and the master logs a warning.
   */
  logBufferBytesMax: 32 * mib,

  // Placement

  /**
   * Tasks in one range order or outcome block: about a millisecond of work for a slot.
   * @reached A new block starts.
   */
  blockTasksMax: 256,
  /**
   * Tasks that one range entry may touch, so that applying it takes at most 5 ms (K7).
   * @reached The rest follows in the next turn.
   */
  sliceTasksMax: 10_000,
  /**
   * Without `--slots-max`, a worker runs this many attempts at once for each core. Each has a process, however
   * little cpu it needs. Sleeping tasks and replicas do not count.
   * @reached Further tasks wait on the master or go to other workers. `skein why` names the limit.
   * @user
   */
  slotsPerCore: 16,
  /**
   * The default of `--slots-max` is at least this, and at least the worker's `--cpus`.
   * @reached Further tasks wait on the master or go to other workers. `skein why` names the limit.
   */
  slotsLeast: 32,
  /**
   * The highest value of `--slots-max`. A process takes 17 MiB or more.
   * @reached The worker does not start.
   * @user
   */
  slotsMax: 10_000,
  /**
   * The devices of one kind on a worker, and the number of kinds. Their names are journaled with each registration.
   * @reached The worker exits with code 2.
   * @user
   */
  devicesMax: 64,
  /**
   * How long a killed process may keep a device.
   * @reached The device stays taken, and the worker starts nothing until the process has exited.
   * @user
   */
  deviceExitMs: 60_000,
  /**
   * The queues that a worker names with `--queue`. Placement looks through them for each class.
   * @reached The worker does not start.
   */
  workerQueuesMax: 64,
  /**
   * Attempts sent ahead, per slot.
   * @reached Further tasks wait on the master.
   */
  aheadPerSlotMax: 1_024,
  /**
   * A worker with few slots may still be sent this many attempts ahead, to keep it busy during commits.
   * @reached Further tasks wait on the master.
   */
  aheadPerWorker: 8_192,
  /**
   * The inputs that are sent ahead to one worker, estimated from the job's next inputs. They wait in the
   * leader's socket and in the worker's memory.
   * @reached Further tasks wait on the master.
   */
  aheadBytesMax: 16 * mib,
  /**
   * Measured run time that may be sent ahead, per slot. A more urgent task may have to wait this long.
   * @reached Further tasks wait on the master.
   */
  aheadMs: 100,
  /**
   * The jobs whose attempts may be ahead on one worker.
   * @reached Further jobs wait on the master.
   */
  aheadRunsMax: 1_024,
  /**
   * How long a small job may wait on a worker, because the tasks before it have turned out long.
   * @reached The worker's small jobs are recalled, and it gets none ahead until it ends an attempt.
   */
  aheadAgeMs: 250,
  /**
   * Jobs per class that placement checks individually because their tasks avoid certain workers.
   * @reached Other jobs go first.
   */
  headTasksMax: 64,
  /**
   * A class that has waited this long reserves a worker. Small tasks must not starve large ones.
   * @reached The class reserves a worker.
   */
  reserveAfterMs: 60_000,

  // Workers

  /**
   * A worker is suspect after this much silence, which is three missed pings.
   * @reached The worker gets no new work and reconnects.
   */
  suspectAfterMs: 3_000,
  /**
   * How long a worker may be silent. It is longer than a stall or the reboot of a switch.
   * @reached The worker is lost, and its tasks start elsewhere.
   * @user
   */
  lostAfterMs: 15_000,
  /**
   * How long a lost worker stays visible, in cluster time.
   * @reached The worker is forgotten, unless it has the last copy of a blob.
   */
  lostWorkerMs: 24 * 3_600_000,
  /**
   * The lost workers that are remembered. The list of workers must stay small.
   * @reached The workers that left first are forgotten.
   */
  lostWorkersMax: 10_000,
  /**
   * A worker's port is dialed twice to confirm that its process has exited.
   * @reached Unless the connection is refused, the worker is presumed alive.
   */
  exitDialMs: 300,
  /**
   * A worker that has had no session for this long is dialed repeatedly, because it may have died while no
   * master was connected. A live worker always answers, since its port stays open until its process exits.
   * @reached Its port is dialed repeatedly.
   */
  confirmExitMs: 1_000,
  /**
   * A worker that gave work back unasked gets none for this long. It would return that too, at a cost of two
   * batches.
   * @reached The worker gets work again.
   */
  returnedRestMs: 1_000,
  /**
   * How often the process behind a worker's id may change. Two workers with the same id would replace each
   * other forever.
   * @reached `worker_id_in_use`.
   */
  incarnationChangesMax: 3,
  /**
   * The window in which those changes are counted.
   * @reached Older changes no longer count.
   */
  incarnationWindowMs: 60_000,
  /**
   * If this share of the workers goes silent at once, the leader is more likely at fault (L8).
   * @reached The brake engages: they are not declared lost yet.
   */
  brakeShare: 0.3,
  /**
   * The fewest silent workers that engage the brake.
   * @reached The brake engages: they are not declared lost yet.
   */
  brakeWorkersMin: 3,
  /**
   * For this long after braking, silent workers are lost as usual.
   * @reached The brake can engage again.
   */
  brakeWindowMs: 10_000,
  /**
   * The longest time that the brake holds.
   * @reached The silent workers are lost.
   */
  brakeMs: 60_000,
  /**
   * The time that an attempt gets to stop by itself. A healthy replica that leaves gets its `--drain`.
   * @reached The process group is killed.
   * @user
   */
  killGraceMs: 5_000,
  /**
   * The share of a slot's memory, or of what its first task left free, that earlier tasks may leave in use.
   * They must not fail later ones.
   * @reached The slot is replaced between two tasks.
   * @user
   */
  leftBehindShare: 0.5,
  /**
   * The largest `perSlot`. All attempts of a slot run again if it dies.
   * @reached `invalid`.
   */
  perSlotMax: 10_000,
  /**
   * Attempts that died with a shared slot run again with `perSlot` divided by this, for each such death.
   * Replays depend on this number.
   * @reached An attempt that dies alone has failed.
   */
  suspectsDivisor: 16,
  /**
   * The time for which an attempt may block the event loop of a shared slot.
   * @reached The slot gets no new attempts until it responds.
   */
  blockedMs: 1_000,
  /**
   * The time for which a shared slot may be blocked, or may go on after an attempt has spoiled it.
   * @reached The slot is killed, and its attempts run again.
   */
  retireMs: 30_000,
  /**
   * One frame of a worker's session.
   * @reached The connection is closed.
   */
  frameBytesMax: 8 * mib,
  /**
   * The padding with which `skein doctor` tests the network. It fills several packets on any link.
   * @reached `invalid`.
   */
  probeBytesMax: 64 * 1024,
  /**
   * The unrecorded outcomes and large results on a worker. At 80%, it starts nothing new.
   * @reached If outcomes fill it, work is given back. If results do, orders wait.
   */
  spoolBytesMax: 256 * mib,
  /**
   * Reports that a worker has sent but the leader has not recorded. A larger report is sent alone.
   * @reached The rest is sent as earlier reports are recorded.
   */
  unrecordedBytesMax: 16 * mib,
  /**
   * A recorded error, with its message, its stack and the end of the output.
   * @reached The error is truncated, and `cut` is set.
   * @user
   */
  errorBytesMax: 8 * kib,
  /**
   * The own fields of an error that are kept, such as `code` and `status`. Together they have at most 2 KiB.
   * @reached Later fields are left out, and the error is marked as cut.
   * @user
   */
  errorFieldsMax: 16,
  /**
   * The characters of one such field. A longer text is usually a whole response or a query.
   * @reached The field is left out, and the error is marked as cut.
   * @user
   */
  errorFieldCharsMax: 256,
  /**
   * The longest wait that `ctx.retryAfter` asks for. A wrong header must not stop a task or a key for years.
   * @reached The task runs again after this time.
   * @user
   */
  retryAfterMaxMs: 86_400_000,
  /**
   * How often `ctx.retryAfter` retries one task without using an attempt. A service may refuse it forever.
   * @reached The task still waits as it was told, but each further time counts as a failure.
   * @user
   */
  retriesLaterMax: 100,
  /**
   * The concurrency keys that are paused at once. A pause outlives its jobs, so their limit does not bound it.
   * @reached Only the task that was told to retry later waits.
   */
  pausedKeysMax: 100_000,

  // Logs

  /**
   * The captured output of one attempt. One task must not fill a disk.
   * @reached The rest is dropped, and the log says so. A replica's log drops its oldest output instead.
   * @user
   */
  logBytesMax: 64 * mib,
  /**
   * The size up to which a log shares a file with others on its worker. A file costs a block and an inode.
   * @reached The log gets a file of its own.
   */
  logShortBytesMax: 16 * 1024,
  /**
   * One file of short logs on a worker, which is the unit of removal and of a search.
   * @reached A new segment starts.
   */
  logWorkerSegmentBytes: 8 * mib,
  /**
   * The size of the logs on a worker's disk.
   * @reached The oldest files are removed.
   */
  logsWorkerBytesMax: 1_024 * mib,
  /**
   * How often a worker pushes task output to the masters.
   * @reached Until the next push, new output is only on the worker.
   */
  logPushMs: 200,
  /**
   * A master's loop handles a push of this size in about a millisecond.
   * @reached `too_large`. Workers split their pushes.
   */
  logPushBytesMax: 1 * mib,
  /**
   * Bytes pushed per second. Results have priority on a worker's network.
   * @reached The rest is pushed later from the worker's disk.
   */
  logPushSecondBytes: 16 * mib,
  /**
   * The log bytes that a worker buffers in memory.
   * @reached The rest is read from its disk.
   */
  logShipBytesMax: 8 * mib,
  /**
   * Unpushed logs with files of their own that a worker tracks in memory.
   * @reached The worker scans those jobs' folders later.
   */
  logShipAttemptsMax: 50_000,
  /**
   * Pushed bytes waiting for a master's disk. Beyond this, workers are told to retry later.
   * @reached Pushes get `overloaded`; retry in 1 s.
   */
  logIntakeBytesMax: 16 * mib,
  /**
   * How long masters and workers keep logs.
   * @reached Whole segments are removed, oldest first.
   * @user
   */
  logsMs: 7 * 24 * 3_600_000,
  /**
   * The size of the logs on a master's disk.
   * @reached Whole segments are removed, oldest first.
   * @user
   */
  logsBytesMax: 2_000 * mib,
  /**
   * One log file, which is the unit of removal.
   * @reached A new segment starts.
   */
  logSegmentBytes: 64 * mib,
  /**
   * The longest line that a search examines.
   * @reached The line counts as several.
   */
  logLineBytesMax: 1 * mib,
  /**
   * The lines of a log's tail. The response is held in memory.
   * @reached `bad_request`. Above 8 MiB, the response has fewer lines and says so.
   * @user
   */
  logTailLinesMax: 10_000,

  // Lists, streams and metrics

  /**
   * The queues that `/metrics` shows by name. Each label value costs storage in the metrics system.
   * @reached The rest are combined as `other`.
   * @user
   */
  queuesShownMax: 100,
  /**
   * Live bytes buffered for one stream reader. A slower reader continues from disk.
   * @reached The reader continues from disk at its own pace.
   */
  readerBytesMax: 1 * mib,
  /**
   * How long a reader of events may read nothing. It wastes memory meanwhile.
   * @reached It is disconnected and can resume from its position.
   */
  viewerStuckMs: 60_000,
  /**
   * Streams of events that a master serves at a time. Each push writes to all of them.
   * @reached `overloaded`; retry in 5 s.
   */
  viewersMax: 5_000,
  /**
   * Individual jobs that one event stream may follow.
   * @reached `bad_request`. Follow `jobs` instead.
   */
  viewerJobsMax: 32,
  /**
   * The characters of a list's filter. It must fit into a URL, and is evaluated for every row.
   * @reached `bad_request`. Use a shorter filter.
   * @user
   */
  filterCharsMax: 2_000,
  /**
   * The terms of a filter, which is evaluated for every row.
   * @reached `bad_request`. Use a shorter filter.
   */
  filterTermsMax: 32,
  /**
   * The values of one term of a filter.
   * @reached `bad_request`. Use a shorter filter.
   */
  filterValuesMax: 64,

  // Transfers between workers

  /**
   * The chunks of a blob. Readers tell each other which ones they have.
   * @reached The chunks are larger than 1 MiB.
   */
  chunksMax: 4_096,
  /**
   * The peers that a reader uses for one blob.
   * @reached It forgets those that the leader named longest ago.
   */
  fetchPeersKeptMax: 16,
  /**
   * The chunks of one blob that a reader requests at a time.
   * @reached The others wait.
   */
  chunkRequestsMax: 16,
  /**
   * The chunks that a worker sends at a time.
   * @reached Requests wait for their turn.
   */
  chunkAnswersMax: 8,
  /**
   * How long a request for a chunk waits for its turn.
   * @reached Status 503. The reader asks again, there or elsewhere.
   */
  chunkQueueMs: 1_000,
  /**
   * A chunk is late after this time, or after four times the usual time if that is longer.
   * @reached It is also requested from another peer.
   */
  chunkLateMs: 2_000,
  /**
   * How long a reader waits for the next byte from a worker.
   * @reached The request fails, and another peer is asked.
   */
  peerSilentMs: 10_000,
  /**
   * How long a connection to a worker's port may be idle, or a worker may take no bytes.
   * @reached The connection is closed.
   */
  peerStalledMs: 60_000,
  /**
   * How long a worker waits for a master that passes on a program's paused upload or download.
   * @reached The connection is closed.
   */
  relayStalledMs: 3_600_000,
  /**
   * The connections to a worker's port.
   * @reached One that has shown no grant is closed, or else the new one.
   */
  peerConnectionsMax: 4_096,
  /**
   * The further connections that a worker forwards from gateways to its replicas.
   * @reached The worker refuses the new one, and the gateway tries another replica.
   */
  forwardedConnectionsMax: 16_384,
  /**
   * The connections of a worker's replicas and tasks to `SKEIN_URL`.
   * @reached The new one is closed.
   */
  tunnelConnectionsMax: 8_192,

  // Tokens and logins

  /**
   * The lifetime of a login code of `skein ui`. It is part of a URL, and is meant to be used at once.
   * @reached `unauthorized`. Run `skein ui` again.
   * @user
   */
  loginCodeMs: 60_000,
  /**
   * How long a master waits for the journal to check a token that it has not seen before. A master reads the
   * journal to its end before it calls a token unknown.
   * @reached `stalled`. Clients try again.
   */
  tokenCheckMs: 3_000,
  /**
   * The refused requests that a master logs per minute and reason. Anybody can cause one.
   * @reached The next line counts those omitted.
   */
  refusalsLoggedMax: 20,
  /**
   * Unused login codes per master.
   * @reached The oldest is forgotten.
   */
  loginCodesMax: 64,
  /**
   * The tokens and invitations, ended ones included. Every master keeps them in memory.
   * @reached A token that ended long ago is forgotten. If there is none, the new token is refused with
   * `conflict`.
   * @user
   */
  tokensMax: 20_000,
  /**
   * The places that workers cannot take. A leaked invitation for workers must not keep an admin from making
   * tokens.
   * @reached Workers cannot take the last places of the table.
   */
  tokensReserved: 1_000,
  /**
   * An ended token is remembered at least this long, and after that until its place is needed. No request is
   * retried for that long, so none can bring an ended token back.
   * @reached A full table may forget the token, once its invitation has ended too.
   */
  endedTokenMs: 24 * 3_600_000,
  /**
   * The default lifetime of an invitation. It stays in chats and shell histories.
   * @reached It is refused with `unauthorized`. `--for` sets another lifetime.
   * @user
   */
  invitationMs: 3_600_000,
  /**
   * The lifetime of a browser's session, which cannot be extended. A wall display has to log in once a week.
   * @reached `unauthorized`. Run `skein ui` again.
   * @user
   */
  loginMs: 7 * 24 * 3_600_000,

  // Masters

  /**
   * How long a leader may assume that it leads without a successful append.
   * @reached The leader stops dispatching until an append succeeds.
   */
  leaseMs: 1_500,
  /**
   * How soon an idle leader renews its lease. It is a third of the lease.
   * @reached A renewal is appended.
   */
  renewMs: 500,
  /**
   * A standby campaigns after this much silence. It is the lease plus 10%, by which time the leader has stopped
   * dispatching.
   * @reached The standby campaigns.
   */
  standAfterMs: 1_650,
  /**
   * A standby waits this much longer for each one ranked before it, so that they campaign one at a time.
   * @reached The next standby campaigns.
   */
  rankMs: 100,
  /**
   * A standby that disagrees with the journal's digests campaigns this much later, so that others go first.
   * @reached That standby campaigns too.
   */
  doubtMs: 3_000,
  /**
   * Two checks this far apart must find the same stopped master holding the journal's lock.
   * @reached That master is killed.
   */
  stoppedLookMs: 100,
  /**
   * After a handover, a standby waits this long per rank, so that the named successor goes first.
   * @reached The next standby campaigns.
   */
  resignedMs: 200,
  /**
   * In a term younger than this, a dropped connection does not start an election. Silence still does. Flapping
   * connections must not cause an election loop.
   * @reached A dropped connection can start one too.
   */
  termMinMs: 500,
  /**
   * A standby that has been away for this long is removed from the list of masters until it returns. A machine
   * restarts in less time.
   * @reached Trims and feature levels stop waiting for the absent master.
   */
  masterForgottenMs: 600_000,
  /**
   * On PostgreSQL, a master or a worker that has been away for this long is taken to have vanished with its disk.
   * @reached It is forgotten. A worker stays if it has joined, is cordoned or has the last copy of a blob.
   */
  vanishedMs: 60_000,
  /**
   * How long requests are held during an election.
   * @reached `not_leading`; retry.
   */
  heldMs: 5_000,
  /**
   * The total size of the requests that are held during an election.
   * @reached `not_leading`; retry.
   */
  heldBytesMax: 16 * mib,
  /**
   * How often masters report their progress to each other. Changes are reported twice as often.
   * @reached The connection is closed after 3 s of silence.
   */
  peerBeatMs: 500,
  /**
   * The timeout for redialing the leader after a dropped connection.
   * @reached A timeout does not show that the leader is dead. Only a refusal does.
   */
  peerDialMs: 300,
  /**
   * With `--listen`, how long a connection may send no request. Strangers can reach the port, and must not be
   * able to fill it.
   * @reached The connection is closed.
   */
  silentConnectionMs: 10_000,
  /**
   * A master whose state may be older than this reports that it is not ready.
   * @reached `/readyz` returns 503 with the reason.
   */
  readyLagMs: 5_000,
  /**
   * A larger difference between the masters' wall clocks raises an alarm. Wall clocks are used for display and
   * schedules.
   * @reached Both masters log a warning.
   */
  clockSkewMs: 1_000,
  /**
   * After a start or a jump, the wall clock must run this long before it ends delays and backoffs. It may be
   * wrong for a moment.
   * @reached After a start or a jump of the clock, what is overdue waits up to this long.
   */
  clockSteadyMs: 30_000,
  /**
   * Waits that begin this soon after the wall clock was set back go by cluster time alone. A clock that was set
   * back may be set forward again.
   * @reached Delays and backoffs that begin meanwhile do not count outages.
   */
  clockDoubtedMs: 10 * 60_000,
  /**
   * A shorter backoff goes by cluster time alone. A second deadline for each of a million short backoffs is not
   * worth its memory.
   * @reached A shorter backoff does not count outages.
   */
  backoffByWallMs: 10_000,
  /**
   * How long a payload may take to reach a second live master. It must be there before an entry references it.
   * @reached `stalled`; retry in 1 s.
   */
  payloadSpreadMs: 5_000,
  /**
   * How long a result or a copy may fail to be stored. A master whose disk is broken may never store it. A full
   * disk has no such limit.
   * @reached The task fails with the error of the master.
   */
  storePatienceMs: 120_000,
  /**
   * The results that no master can store may use this much of a worker's disk. They must not fill it.
   * @reached The worker starts nothing new.
   */
  unstoredBytesMax: 2_048 * mib,
  /**
   * Concurrent downloads of payloads from each other master.
   * @reached The others wait.
   */
  payloadCopiesMax: 4,
  /**
   * How often a master checks for referenced payloads that it lacks.
   * @reached It copies them from another master.
   */
  payloadLookMs: 5_000,
  /**
   * The payloads on a master's disk that the store has too. They are only a cache.
   * @reached Those that were not used for longest are deleted from the disk.
   */
  payloadCacheBytesMax: 1_024 * mib,
  /**
   * How long a discarded object stays in the database, so that a read which has begun can end.
   * @reached The leader deletes it.
   */
  databaseTrashMs: 3_600_000,
  /**
   * How long a discarded object stays in a bucket, unless `--store-grace` is given. A restored database may need it.
   * @reached The leader deletes it.
   */
  bucketTrashMs: 7 * 24 * 3_600_000,
  /**
   * How long a read with `atLeast` waits for the master to apply that batch.
   * @reached `stalled`; try another master.
   */
  atLeastMs: 5_000,
  /**
   * The elections that the state remembers. They distinguish journals that forked from one copy.
   * @reached An older position is assumed to belong to this journal.
   */
  electionsMax: 1_000,
  /**
   * Master addresses that a client remembers, whether configured or discovered.
   * @reached No more are learned. Configured addresses are always kept.
   */
  mastersKnownMax: 16,
  /**
   * How long a new master tries to reach others to copy their data. Then it starts with what it has.
   * @reached It starts with what it has and reports what is missing.
   */
  catchUpMs: 15_000,

  // Services

  /**
   * The services of a cluster. Every gateway has the table of all of them.
   * @reached `too_large`; remove one.
   * @user
   */
  servicesMax: 1_000,
  /**
   * The replicas of one service. The leader looks at all of them when one changes.
   * @reached `invalid`.
   * @user
   */
  replicasMax: 1_000,
  /**
   * The routes of one service.
   * @reached `invalid`.
   * @user
   */
  routesMax: 32,
  /**
   * The versions that a service keeps beside its current and its next one. Each kept version keeps its code and
   * files.
   * @reached The oldest is dropped, and no rollback reaches it.
   * @user
   */
  oldVersionsMax: 5,
  /**
   * How long all replicas of a new version must be ready. Many bad versions start well and end with their first
   * calls.
   * @reached The new version becomes the current one.
   * @user
   */
  versionProvenMs: 30_000,
  /**
   * How often the replicas of a new version may end. One end may be bad luck.
   * @reached `start_failed`; the version before it keeps running.
   * @user
   */
  versionEndsMax: 3,
  /**
   * How long a new version waits for room. An autoscaler can add a machine in that time.
   * @reached `start_failed`; the version before it keeps running.
   * @user
   */
  versionRoomMs: 15 * 60_000,
  /**
   * The delay after the second end of a replica. It doubles with each further end.
   * @reached The replica starts again.
   */
  restartMs: 1_000,
  /**
   * The longest delay before a replica starts again. A service must come back soon after its database does.
   * @reached The delay stops growing.
   */
  restartMaxMs: 30_000,
  /**
   * After this time of service, the delays of a replica's restarts begin anew. A replica that has served this
   * long is not in a crash loop.
   * @reached Its next end is followed by an immediate start.
   */
  restartsForgottenMs: 60_000,
  /**
   * A replica is replaced after it was sick for this long. Each further one waits twice as long. An overload
   * often passes by itself.
   * @reached One sick replica is replaced. The next one waits twice as long.
   */
  sickMs: 60_000,
  /**
   * The longest wait before a sick replica is replaced. A dead database must not restart a whole service again
   * and again.
   * @reached The wait stops growing. After this time without sick replicas it begins anew.
   */
  sickMaxMs: 3_600_000,
  /**
   * The leader forgets a gateway that has been silent for this long. A dead gateway must not slow down every
   * deploy.
   * @reached Replicas stop without its confirmation.
   */
  gatewayForgottenMs: 60_000,
  /**
   * The processes of gateways that a leader knows at a time. Each gateway gets every table.
   * @reached `overloaded`. The gateway gets no table until another one has stopped.
   */
  gatewaysMax: 1_000,
  /**
   * The body of a gateway's beat, which has counters for each service and each busy replica.
   * @reached `too_large`.
   */
  beatBytesMax: 2 * 1024 * 1024,
  /**
   * The body of a deploy. The command and the environment of a version are journaled.
   * @reached `too_large`. Put large values into a file of `--dir`.
   * @user
   */
  deployBytesMax: 512 * 1024,
  /**
   * How often a worker checks a replica.
   * @reached Three failures in a row make it sick.
   */
  healthCheckMs: 5_000,
  /**
   * A check fails after this time. After a failure, checks follow each other at this interval. A replica that
   * hangs without a call must be sick within 15 s.
   * @reached The check has failed, and the next one begins.
   */
  healthTimeoutMs: 3_000,
  /**
   * A replica is sick after this many failed checks in a row. One slow answer proves little.
   * @reached The replica is sick until a check passes.
   */
  healthFailuresMax: 3,
  /**
   * A replica's port is not given out again for this long, because an old table may still name it.
   * @reached The port may go to another replica.
   */
  portRestMs: 10 * 60_000,
  /**
   * A worker that a signal ends stops its replicas after this time without a leader.
   * @reached The worker stops them itself.
   */
  replicasAloneMs: 2_000,
  /**
   * The tasks that a served module exports. Their names are journaled.
   * @reached The replica does not start, and says so.
   * @user
   */
  functionsMax: 256,
  /**
   * The input of a call of a function. The replica reads it into memory.
   * @reached `bad_input`. Submit a job instead.
   * @user
   */
  callInputBytesMax: 32 * mib,

  // Gateways

  /**
   * A gateway speaks to the leader at least this often. Scaling and drains need fresh counts.
   * @reached The gateway speaks to the leader, even if nothing has changed.
   */
  gatewayBeatMs: 1_000,
  /**
   * The connections of clients to one gateway, with WebSockets. Each connection takes memory and a file
   * descriptor.
   * @reached The new connection and all idle ones are closed.
   * @user
   */
  gatewayConnectionsMax: 20_000,
  /**
   * How long a stopping gateway waits for its calls. A stream may never end by itself.
   * @reached A stopping gateway cuts off the calls that are left.
   * @user
   */
  gatewayDrainMs: 30_000,
  /**
   * A call waits this long for a new gateway's first table, which it may just precede.
   * @reached `service_down`.
   */
  firstTableMs: 2_000,
  /**
   * The headers of a call's request or response. The gateway holds them whole.
   * @reached 431 for a request, `call_broken` for a response.
   * @user
   */
  callHeadBytesMax: 32 * 1_024,
  /**
   * The headers of a call must arrive within this time. Headers that trickle in must not hold a connection.
   * @reached 408, and the connection closes.
   */
  callHeadMs: 10_000,
  /**
   * A client's idle connection is kept this long. Load balancers reuse their connections for up to 600 s.
   * @reached The idle connection closes.
   */
  clientIdleMs: 620_000,
  /**
   * How long a client may stop sending its request or reading the response. It holds a place at a replica
   * meanwhile.
   * @reached 408 if no response has begun. The connection closes.
   * @user
   */
  clientStalledMs: 60_000,
  /**
   * After an early response, the rest of the request is read for this long. A client that is still sending
   * needs time to see an early response.
   * @reached The connection closes.
   */
  discardBodyMs: 5_000,
  /**
   * The requests that a client may send ahead on one connection. They wait in memory.
   * @reached The connection closes.
   */
  pipelinedMax: 128,
  /**
   * The calls that wait for one service at one gateway. A longer line only adds delay.
   * @reached `service_full`.
   * @user
   */
  callsWaitingMax: 1_000,
  /**
   * How long a call waits for a replica. A caller should learn soon that none is free. While a service wakes
   * up, `--start` counts instead.
   * @reached `service_full` or `service_down`.
   * @user
   */
  callWaitMs: 10_000,
  /**
   * A connection to a replica must open within this time. A machine that is cut off refuses nothing. A call
   * that has failed before waits up to four times as long.
   * @reached The call goes to another replica.
   */
  replicaConnectMs: 1_000,
  /**
   * How long an idle connection to a command is kept. Some servers close theirs after 2 s.
   * @reached The idle connection to a command closes.
   */
  commandIdleMs: 1_000,
  /**
   * How long an idle connection to a module is kept. The gateway must close it before the replica does.
   * @reached The idle connection to a module closes.
   */
  moduleIdleMs: 4_000,
  /**
   * After this many failed connections in a row, a replica is left alone. One failed connection may be bad
   * luck.
   * @reached The gateway leaves the replica alone for a while.
   */
  breakerFailuresMax: 3,
  /**
   * The first pause for such a replica. It doubles with each failed trial.
   * @reached One call tries the replica.
   */
  breakerMs: 1_000,
  /**
   * The longest such pause. A replica that is back must get calls again soon.
   * @reached The pause stops growing.
   */
  breakerMaxMs: 30_000,
  /**
   * The largest body that the gateway keeps in memory, so that its call can be sent again.
   * @reached The call is not sent again.
   * @user
   */
  resendBytesMax: 64 * 1_024,
  /**
   * One broken call in this many is sent again. Retries must not double the load on a failing service.
   * @reached `call_broken`.
   */
  callsPerResend: 10,
  /**
   * This many calls may be sent again each second in any case. A service with few calls needs retries too.
   * @reached Further retries come out of the budget of `callsPerResend`.
   */
  resendsPerSecond: 10,
  /**
   * The retries that the budget can save up. A long calm must not pay for a storm of retries.
   * @reached The budget stops growing.
   */
  resendsSavedMax: 1_000,
  /**
   * Once in this time, all calls that a replica has may be sent again outside the budget. A replica that dies
   * breaks them all at once.
   * @reached The next such burst is free again.
   */
  resendBurstMs: 10_000,
  /**
   * A call or a deploy waits this long for a gateway, if none takes connections. A gateway that was killed is
   * back within seconds.
   * @reached A call fails with `unreachable`, and a deploy warns that no gateway has confirmed it.
   */
  gatewayWaitMs: 10_000,
  /**
   * Programs avoid a gateway that the leader has not heard for this long, and deploys do not wait for it. A
   * gateway that hangs would hold the calls that it gets.
   * @reached Programs prefer the other gateways.
   */
  gatewaySilentMs: 3_000,
  /**
   * A program that makes calls asks this often which gateways there are. A new gateway must get its share of
   * the calls.
   * @reached The next call asks a master for the list, without waiting for the answer.
   */
  gatewayListMs: 5_000,

  // Scaling

  /**
   * How long a service may go without a call. A start costs the next caller more than an idle replica costs the
   * cluster.
   * @reached A service whose range begins at 0 stops its last replica.
   * @user
   */
  sleepAfterMs: 5 * 60_000,
  /**
   * The leader looks at the load of services, and `skein autoscale` speaks to it, this often. Gateways report
   * their load that often.
   * @reached The leader looks at each service with a range, and `skein autoscale` speaks to the leader.
   */
  scalingLookMs: 1_000,
  /**
   * How far back a shrinking service looks. Load that has just fallen often comes back.
   * @reached A service shrinks to its highest need of that time.
   * @user
   */
  scaleDownMs: 60_000,
  /**
   * Each shrink makes the next wait four times as long, so waves do not start and stop replicas all day.
   * @reached The wait stops growing. It begins anew after three times as long without a shrink.
   */
  scaleDownMaxMs: 10 * 60_000,
  /**
   * The pools that a leader knows. It looks at the waiting work for each one.
   * @reached `too_large`.
   * @user
   */
  poolsMax: 100,
  /**
   * The machines of one pool. `skein autoscale` checks every name at its start.
   * @reached `invalid`; use a second pool.
   * @user
   */
  poolMachinesMax: 1_000,
  /**
   * A pool gets enough machines to finish the waiting work within this time. Work that ends sooner is done
   * before a machine has booted.
   * @reached A pool gets enough machines to finish the waiting work in that time.
   */
  poolHorizonMs: 60_000,
  /**
   * The assumed run time of a job's tasks until one has ended.
   * @reached Tasks that have run longer count with that time.
   */
  poolRunUnknownMs: 10_000,
  /**
   * How long work waits before a pool grows. A short line does not pay for a machine.
   * @reached The pool grows.
   */
  poolWaitMs: 5_000,
  /**
   * A pool at most doubles in this time. The first machines measure the run times.
   * @reached The pool may double again.
   */
  poolGrowMs: 30_000,
  /**
   * How long a pool may have one machine too many. A boot costs more than a few idle minutes.
   * @reached A machine that the pool did not need in that time is drained.
   * @user
   */
  poolIdleMs: 5 * 60_000,
  /**
   * A pool loses at most one machine in this time. Its blobs and replicas need time to move.
   * @reached The next machine may be drained.
   */
  poolShrinkMs: 60_000,
  /**
   * How long a new machine may take to join. Large images boot slowly.
   * @reached The machine is removed, and another is asked for.
   * @user
   */
  poolJoinMs: 10 * 60_000,
  /**
   * How long a pool waits for a lost worker. One that restarts returns sooner.
   * @reached The machine of a lost worker is removed, unless it has the last copy of a blob.
   */
  poolLostMs: 60_000,
  /**
   * Another command may serve a pool when the first has been silent for this long. Two commands must not add
   * and remove the same name.
   * @reached A command without an answer kills its scripts, and another one may take over.
   */
  poolLeaseMs: 15_000,
  /**
   * The run time of a script that adds or removes a machine. A script that hangs holds a name.
   * @reached It is killed, and counts as failed.
   * @user
   */
  poolScriptMs: 5 * 60_000,
  /**
   * The scripts that run at once. Clouds limit the rate of requests.
   * @reached Further scripts wait.
   */
  poolScriptsMax: 8,
  /**
   * The delay after a failed script, or after a machine that did not join. It doubles each time.
   * @reached The command tries again.
   */
  poolRetryMs: 10_000,
  /**
   * The longest such delay. A broken image must not cost a machine all day.
   * @reached The delay stops growing.
   */
  poolRetryMaxMs: 30 * 60_000,

  // Flows

  /**
   * The children of one task. They stay in the masters' memory until their parent's task has ended.
   * @reached `too_large`; use `map`, which makes one job of many tasks.
   * @user
   */
  childrenMax: 10_000,
  /**
   * How deeply children may be nested. A recursion without end must not fill the cluster.
   * @reached `too_deep`.
   * @user
   */
  childDepthMax: 16,
  /**
   * The waiting parents of one kind on a worker. Each keeps its process.
   * @reached The worker gets no more parents with that task name, queue, priority and needs. Other tasks go on.
   * The same holds while those asleep need a quarter of its memory.
   * @user
   */
  asleepMax: 32,
  /**
   * The connections of one slot's `ctx.skein`. Half of them may follow the progress of children. A parent may
   * wait for thousands of children, and many parents sleep on one worker.
   * @reached Beyond 16 streams at once, another one begins when one of them is over or its job has ended.
   */
  slotConnectionsMax: 32,
  /**
   * How long a job holds failed tasks for a manual retry, counted from the first one. A job that nobody attends
   * to must end some day.
   * @reached All held tasks of the job end as failed.
   * @user
   */
  askMs: 7 * 86_400_000,
  /**
   * The steps and waits of one task. Each of its attempts reads them all.
   * @reached The task fails with `too_large`, which is final. Enqueue a successor.
   * @user
   */
  stepsMax: 1_000,
  /**
   * The gaps between the tasks that one retry repeats. The new job lists them, so that each task keeps its keys.
   * @reached The retry runs, but `ctx.stepKey` throws `too_large` in it. Retry the job with `--from-start`.
   * @user
   */
  retryGapsMax: 10_000,
  /**
   * How long a retry waits for cancelled attempts to stop. Until then they may still record a step.
   * @reached `stalled`; clients repeat the request.
   */
  retryWaitMs: 8_000,
  /**
   * The inline values of one task's steps and events. A value above 16 KiB is stored, and counts only with its
   * reference.
   * @reached The task fails with `too_large`, which is final. An event is refused with `too_large`.
   * @user
   */
  stepBytesMax: 4 * mib,
  /**
   * The name of a step or of an event. A master keeps those of open waits and of events in memory.
   * @reached `invalid`.
   * @user
   */
  stepNameCharsMax: 255,
  /**
   * One `ctx.sleep` or `ctx.waitFor`. A longer one is probably in the wrong unit.
   * @reached The task fails with `invalid`, which is final.
   * @user
   */
  stepWaitMaxMs: 1_827 * 86_400_000,
  /**
   * How long an attempt stays in its process after an `invoke`, or when one of several waits has ended. The child
   * may be quick, and after a race the function may go on without the other waits.
   * @reached The task is suspended.
   * @user
   */
  stepLingerMs: 5_000,
  /**
   * How long a function may work outside its steps while one of its waits is open, or while a replay waits for it to
   * reach a recorded call.
   * @reached The suspension is final, or the call is skipped with a warning.
   * @user
   */
  stepQuietMs: 60_000,
  /**
   * How long the leader waits for a process to confirm that a suspended function is idle.
   * @reached The task gets another attempt, which is not charged.
   */
  stepConfirmMs: 90_000,
  /**
   * The events of one job. A master keeps their names in memory.
   * @reached `too_large`.
   * @user
   */
  jobEventsMax: 100,
  /**
   * The value of one event, as JSON. It is journaled inline.
   * @reached `too_large`.
   * @user
   */
  jobEventBytesMax: 256 * kib,

  // Schedules

  /**
   * The schedules of a cluster. Each stays in the masters' memory with its input.
   * @reached `too_large`.
   * @user
   */
  schedulesMax: 10_000,
  /**
   * The shortest interval of a schedule. Each run is a job in the journal.
   * @reached A shorter interval is `invalid`.
   * @user
   */
  scheduleEveryMinMs: 1_000,
  /**
   * How late a run may be. A failover must not cost a run.
   * @reached With `missed: "none"`, a later run is skipped.
   * @user
   */
  scheduleLateMs: 60_000,
  /**
   * If the leader's clock steps back by more than this, schedules are planned anew. A clock that once showed a
   * wrong year must not silence the schedules.
   * @reached After a larger step back, all schedules are planned anew.
   */
  scheduleStepBackMs: 3_600_000,
  /**
   * The leader reads the wall clock at least this often while a schedule waits. Timers do not notice that the
   * clock has stepped, or that a laptop has slept.
   * @reached The leader reads the clock again.
   */
  scheduleLookMs: 1_000,
  /**
   * The runs that start in one batch. Other requests need their turns when thousands of schedules are due
   * together.
   * @reached Further runs start in the next batch.
   */
  scheduleRunsAtOnce: 100,

  // Hooks

  /**
   * The hooks of a cluster. The end of each job is compared with all of them.
   * @reached Setting another hook gets `conflict`.
   */
  hooksMax: 100,
  /**
   * The tasks that one hook names with `--for`. The end of each job is compared with all of them.
   * @reached The hook gets `invalid`.
   */
  hookTasksMax: 100,
  /**
   * The occurrences that wait in the masters' memory for a hook that is paused, or cannot make its jobs.
   * @reached Further ones get no job, and the hook counts them as lost.
   */
  hookWaitingMax: 100_000,
  /**
   * The jobs that hooks make in one batch. Other requests need their turns when thousands of jobs fail together.
   * @reached Further jobs are made in the next batch.
   */
  hookJobsAtOnce: 200,
  /**
   * The jobs of one hook that run at a time, unless its task has a concurrency key of its own. A flood of
   * failures must not take all workers.
   * @reached Further jobs wait in the queue `hooks`.
   */
  hookRunningMax: 4,
  /**
   * The pause after a hook's job was refused. Each try is an entry in the journal.
   * @reached The leader tries again.
   */
  hookRetryMs: 10_000,
  /**
   * The input of an ended job that is handed to a hook's task, whose slot may be much smaller than that job's.
   * @reached The event has `omitted: "too_large"` in place of the input.
   */
  hookInputBytesMax: 4 * 1024 * 1024,
  /**
   * The least time between two jobs of a webhook. A chat is useless with thousands of messages.
   * @reached What has happened meanwhile becomes one call.
   */
  webhookQuietMs: 60_000,
  /**
   * The occurrences that one call of a webhook describes. Receivers expect small bodies.
   * @reached The others are only counted.
   */
  webhookExamplesMax: 10,
  /**
   * The characters of an error's message in the call of a webhook, and of each quotation in its `text`.
   * @reached The rest is cut off.
   */
  webhookTextMax: 300,
  /**
   * The attempts of a webhook's job. The pauses between them double from 15 s, and add up to about two hours.
   * @reached The job fails, and `skein job retry` sends it again.
   */
  webhookAttempts: 10,
  /**
   * The wait for a webhook's response. Standard Webhooks recommends 15 to 30 s.
   * @reached The attempt fails.
   */
  webhookTimeoutMs: 15_000,

  // Rates

  /**
   * A start may come this much later than its rate allowed, without delaying the next ones. A leader that wakes
   * late must not lower a rate, and a pause must not save up a burst.
   * @reached Starts that were free for longer lapse.
   */
  rateStepMs: 100,
  /**
   * The most starts in a rate's period. The arithmetic of a rate must stay exact.
   * @reached `invalid`; use a shorter period.
   * @user
   */
  rateCountMax: 1_000_000,
  /**
   * The longest period of a rate. Its arithmetic must stay exact.
   * @reached `invalid`.
   * @user
   */
  ratePeriodMaxMs: 365 * 86_400_000,
  /**
   * The concurrency keys that have a rate. Each stays in the masters' memory until its next start is free.
   * @reached `overloaded` for a job with a rate for another key.
   * @user
   */
  rateKeysMax: 100_000,

  // Gangs

  /**
   * The members of a gang. All of them start in one batch.
   * @reached `too_large`.
   * @user
   */
  gangMax: 1_024,
  /**
   * How long a member tries to reach another, and how long two members may both wait to send. A member may
   * start late, because its worker must fetch code or an input.
   * @reached The call of `ctx.gang` rejects. So do the sends of two ranks that have both waited this long for
   * the other to receive.
   * @user
   */
  gangContactMs: 60_000,
  /**
   * The layers of an environment. Each has at most `commandFilesMax` files or folders.
   * @reached `too_large`.
   * @user
   */
  layersMax: 8,
  /**
   * After a failed build, a worker gets no task with that environment for this long. Each further failure doubles it.
   * @reached The worker may try the build again.
   * @user
   */
  buildPauseMs: 30_000,
  /**
   * The longest pause after failed builds.
   * @reached The pause stops growing.
   * @user
   */
  buildPauseMaxMs: 600_000,
  /**
   * The workers of each platform that may fail to build the environment of a job that has not run yet.
   * @reached The attempt fails with `environment_failed`.
   * @user
   */
  failedBuildsMax: 3,
  /**
   * How long the build of a layer may take, unless `--prepare-timeout` is given.
   * @reached The build is killed, and its attempts end with `no_environment`.
   * @user
   */
  prepareMs: 1_800_000,
  /**
   * How long a cached result counts after it was computed, unless `--cache-age` is given.
   * @reached The task runs again.
   * @user
   */
  cacheAgeMs: 7 * 24 * 3_600_000,
  /**
   * How long a worker waits for the leader to find a cached result.
   * @reached The task runs.
   */
  cacheAnswerMs: 2_000,
  /**
   * The attempts in one question to the cache. Each answer can hold an inline result.
   * @reached The worker sends several requests.
   */
  cacheQuestionsMax: 128,
  /**
   * The room for a worker's layers, unless `--environments-max` is given.
   * @reached Unused layers are deleted. If that is not enough, the attempts end with `no_environment`.
   * @user
   */
  environmentsBytesMax: 20 * 2 ** 30,
  /**
   * How long after a broken connection the waits for that rank reject. The leader gets time to cancel the
   * neighbours of a failed member, so that only the first failure is shown.
   * @reached The waits for a rank whose connection broke reject.
   */
  gangBrokenMs: 1_000,
  /**
   * One message between members. It is in memory as a whole.
   * @reached `send` rejects.
   * @user
   */
  gangMessageBytesMax: 256 * mib,
  /**
   * A member starts no further message to a rank that has this much of it unread. A fast rank must not fill the
   * memory of a slow one.
   * @reached `send` waits until that rank has received.
   */
  gangUnreadBytesMax: 32 * mib,
  /**
   * The connections to a member's port beyond one for each rank. Anybody on the network can connect to a
   * member's port.
   * @reached Further connections are closed. Members try again.
   */
  gangStrangersMax: 64,
  /**
   * The members of a gang on one worker, or one for each cpu if that is more. A worker starts only so many
   * processes, and a member cannot wait for one.
   * @reached The other members go to other workers.
   * @user
   */
  membersPerWorkerMax: 32,
  /**
   * The short rounds in a row, broken by nobody's fault, after which a gang still starts again at once. It must
   * not keep the cluster busy.
   * @reached It pauses before the next round, from 1 s up to 30 s.
   */
  roundsAtOnce: 3,

  // Apps

  /**
   * The tasks that one app exports.
   * @reached The worker exits and says so.
   * @user
   */
  manifestTasksMax: 1_000,
  /**
   * The names and policies of an app's tasks, as JSON. Each version is stored once in the journal.
   * @reached The worker exits and says so.
   * @user
   */
  manifestBytesMax: 256 * 1_024,
  /**
   * The time for which the top level of an app's module may run.
   * @reached A starting worker exits. A running one starts no tasks, and tries again.
   * @user
   */
  appLoadMs: 120_000,
  /**
   * The apps that the state keeps.
   * @reached The one that has had no worker for longest is forgotten. If all have workers, the new worker exits.
   */
  appsMax: 100,
  /**
   * The versions of an app that are kept beside the current one and those with a worker.
   * @reached The one that lost its last worker first is forgotten. If it comes back, it counts as new.
   */
  oldAppVersionsMax: 5,
  /**
   * How long after a new version came an input that one of two live versions refuses is tried again.
   * @reached The job fails with `bad_input`.
   * @user
   */
  newVersionMs: 15 * 60_000,
  /**
   * The pause before such an input is tried again.
   * @reached The task is ready again.
   */
  otherVersionDelayMs: 30_000,

  // Troubles and incidents

  /**
   * The open troubles that the state keeps.
   * @reached Further ones wait for a place. `skein status` shows them anyway.
   */
  troublesMax: 32,
} as const;
