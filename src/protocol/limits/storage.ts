// Limits on retention, stored data and disk space.
// ../limits.ts describes the format of the comments.

import { mib } from "./units.ts";

export const storageLimits = {
  // Retention and disk space

  /**
   * Maximum number of finished jobs held in memory.
   * @reached The oldest are retired to the archive.
   */
  finishedJobsMax: 1_000,
  /**
   * Maximum number of finished tasks held in memory.
   * @reached The oldest finished jobs are retired to the archive.
   */
  finishedTasksMax: 2_000_000,
  /**
   * How long a finished job stays in memory. Most jobs are inspected on the day they finish.
   * @reached The job is retired to the archive.
   */
  finishedMs: 24 * 3_600_000,
  /**
   * Retention period for retired jobs, including their outcomes, attempts, and stored inputs and results.
   * @reached The jobs are removed, and payloads that no other job uses are freed.
   * @user
   */
  archiveMs: 30 * 24 * 3_600_000,
  /**
   * Minimum retention period for a queue's finished jobs, so that callers have time to fetch the results.
   * @reached A shorter `keep` is rejected.
   * @user
   */
  keepMsMin: 3_600_000,
  /**
   * Maximum number of retired jobs whose stored inputs and results are retained. Each uses memory on the masters.
   * @reached The oldest job's inputs and results are freed before its retention period ends.
   * @user
   */
  keptJobsMax: 1_000_000,
  /**
   * Maximum size of the archive on disk. Override it with `--archive`. It is lower if the database or the disk has
   * less space.
   * @reached The oldest jobs are removed.
   * @user
   */
  archiveBytesMax: 10_000 * mib,
  /**
   * Maximum number of timeline rows of one kind in 10 seconds.
   * @reached Further events are counted, and one row reports how many were omitted.
   * @user
   */
  timelineRowsMax: 100,
  /**
   * Length of the window for `timelineRowsMax`.
   * @reached A new window begins, and the row counts are reset.
   */
  timelineWindowMs: 10_000,
  /**
   * Number of timeline rows retained for each of four groups: jobs and attempts; `user.asked` and `data.freed`;
   * `data.named` and `schedule.changed`; and all other events.
   * @reached The oldest rows are pruned. Streams that resume from a pruned row are reset.
   * @user
   */
  timelineKeptRows: 200_000,
  /**
   * Grace period before an unreferenced payload is freed. An upload arrives before the submit that references it.
   * @reached The payload is freed.
   */
  payloadGraceMs: 600_000,
  /**
   * Delay before a lost worker's blobs are re-replicated, so that a quick restart causes no copying.
   * @reached The leader replaces the lost worker's copies.
   */
  repairAfterMs: 30_000,
  /**
   * Maximum number of copies that a worker sends concurrently for repairs and drains. The same limit applies to
   * receiving.
   * @reached Further copies wait.
   */
  repairsMax: 2,
  /**
   * How long a blob copy can make no progress.
   * @reached The copy is reassigned to another worker.
   */
  copyStuckMs: 10_000,
  /**
   * Maximum number of peers that the leader returns for one blob.
   * @reached Each reader gets its own subset.
   */
  blobPeersMax: 10,
  /**
   * How long an uploaded blob is retained while nothing references it. The submit that uses it arrives after the
   * upload.
   * @reached The blob is freed, and a submit that references it gets `payload_missing`.
   * @user
   */
  uploadKeptMs: 3_600_000,
  /**
   * Maximum size of a blob stored in PostgreSQL when the cluster has no bucket.
   * @reached A larger blob is replicated to two machines, and is lost if both are. If all disks are temporary, the
   * database takes it up to `payloadBytesMax`. With `--store`, it is stored in the bucket.
   * @user
   */
  databaseBlobBytesMax: 16 * mib,
  /**
   * Lifetime of a grant, which authorizes access to a worker's port.
   * @reached The reader requests a new grant from the leader.
   */
  grantMs: 3_600_000,
  /**
   * Average disk usage across workers, in percent, at which old results are evicted.
   * @reached The results of the oldest finished jobs are freed.
   */
  oldResultsPercent: 80,
  /**
   * Maximum number of named values. Every master holds all names in memory.
   * @reached A new name is rejected with `conflict`. Existing names can still be overwritten.
   * @user
   */
  namesMax: 100_000,
  /**
   * Minimum retention period for a finished job's results, even if the workers' disks are full, so that users have
   * time to read them.
   * @reached The job's blobs can be freed if the workers' disks are full.
   * @user
   */
  resultsKeptMs: 24 * 3_600_000,
  /**
   * Initial backoff for a task whose worker could not fetch its input (`no_input`). It doubles with each failure.
   * @reached The task becomes ready again.
   */
  noInputDelayMs: 10_000,
  /**
   * Maximum backoff after `no_input`, so that a task resumes soon after its input becomes available.
   * @reached The backoff stops increasing.
   */
  noInputDelayMaxMs: 60_000,
  /**
   * How long all copies of a task's input can be unreachable. This gives a machine with the only copy time to reboot.
   * @reached The task fails with `payload_gone`.
   * @user
   */
  inputGoneMs: 600_000,
  /**
   * Number of consecutive losses of an unrecorded result, or of a file in it, at which its task is given up. Each
   * earlier loss runs the task again without using an attempt.
   * @reached The task fails with `payload_gone`.
   * @user
   */
  resultLossesMax: 5,
  /**
   * Default retention period for the history, which determines how far back past state can be read. Override it with
   * `--history`.
   * @reached Older batches are deleted, up to a kept snapshot.
   * @user
   */
  historyMs: 7 * 24 * 3_600_000,
  /**
   * Maximum size of the history on disk, including its snapshots, or an eighth of the disk if that is less. Override
   * it with `--history`.
   * @reached Older batches are deleted, up to a kept snapshot.
   * @user
   */
  historyBytesMax: 2_000 * mib,
  /**
   * Journal growth between snapshots. A master replays about this much at startup. After a large snapshot, it is up
   * to half of that snapshot's size.
   * @reached A snapshot is taken, and the journal is trimmed.
   */
  snapshotBytes: 64 * mib,
  /**
   * Number of batches between snapshots. A master replays about this many at startup, or more after a large snapshot.
   * @reached A snapshot is taken, and the journal is trimmed.
   */
  snapshotBatches: 20_000,
  /**
   * Maximum interval between cluster checkpoints on PostgreSQL. A deleted job remains in the previous checkpoint and
   * in the journal.
   * @reached The leader creates a checkpoint, regardless of activity.
   */
  clusterCheckpointMs: 24 * 3_600_000,
  /**
   * Journal growth between cluster checkpoints with `--database`. A new master must replay it. After a large
   * checkpoint, it is a sixth of the compressed size or 1/32 of the full size, whichever is more.
   * @reached The leader creates a checkpoint.
   */
  clusterCheckpointBytes: 24 * mib,
  /**
   * Number of batches between comparisons of the masters' states.
   * @reached A digest is written to the journal.
   */
  digestBatches: 1_024,
  /**
   * Interval between comparisons of the masters' states in an idle cluster.
   * @reached A digest is written to the journal.
   */
  digestMs: 60_000,
  /**
   * Usage of the journal quota or disk at which logs are rejected. Logs are rejected before jobs are.
   * @reached Log pushes get `overloaded`. Workers retain the logs and retry later.
   * @user
   */
  refuseLogsAt: 0.7,
  /**
   * Usage of the journal quota or disk at which submits are rejected, to leave space for outcomes and trims.
   * @reached Submits get `journal_full`; retry in 10 s.
   * @user
   */
  refuseSubmitsAt: 0.8,
  /**
   * Usage at which dispatch is throttled (J7), to leave space for outcomes and trims.
   * @reached Only 64 tasks are assigned per turn.
   */
  slowDispatchAt: 0.8,
  /**
   * Usage at which dispatch stops, to leave space for outcomes and trims.
   * @reached No tasks are assigned. Results are still accepted.
   * @user
   */
  stopDispatchAt: 0.9,
  /**
   * Disk space reserved for the journal, its trims and the archive.
   * @reached The disk is treated as full. A payload above 1 MiB that would use the reserve gets `journal_full`.
   */
  diskReserveBytes: 64 * mib,
  /**
   * Largest share of a master's disk that its history, and its logs, take by default.
   * @reached The oldest history or logs are deleted.
   */
  diskShareMax: 0.125,
  /**
   * Usage of the journal quota or disk at which trims stop waiting for the history, so that an unwritable history
   * cannot fill the journal.
   * @reached Trims proceed, and the history reports the gap.
   */
  trimAnywayAt: 0.5,
  /**
   * Default for `--database-max`, which limits the live data in Skein's PostgreSQL tables, because free disk space is
   * not visible from SQL. Provision twice this much disk for the database.
   * @reached It is enforced as the journal quota. The oldest finished jobs are removed before submits are rejected.
   * @user
   */
  databaseBytesMax: 10 * 1_024 * mib,
  /**
   * Minimum value of `--database-max`. A single stored blob can be this large.
   * @reached The option is rejected.
   * @user
   */
  databaseBytesMin: 16 * mib,
  /**
   * Usage of `--database-max` at which logs and history are evicted to free space for jobs.
   * @reached The oldest logs are deleted from the database, followed by the oldest history. The copies on the
   * masters' disks are retained.
   * @user
   */
  databaseDropsAt: 0.6,
  /**
   * Usage of `--database-max` up to which finished jobs may fill the database.
   * @reached The oldest finished jobs are removed from the archive, and so from the next cluster checkpoints.
   * @user
   */
  databaseTargetShare: 0.66,
  /**
   * Usage of `--database-max` at which stored inputs and results are evicted.
   * @reached The oldest finished jobs are removed with their values, but not within `resultsKeptMs` or the longest
   * retention that is set on any queue.
   * @user
   */
  databaseEvictsAt: 0.75,
  /**
   * Usage of `--database-max` by stored values, the journal and the results of current jobs at which accepted work
   * stops, to protect the database's disk. Waiting inputs do not count.
   * @reached No task or step starts. Results are still accepted.
   * @user
   */
  databaseStopsAt: 1.2,
  /**
   * Additional space, as a fraction of `--database-max`, that deleted values can occupy during their
   * grace period, together with batches that await their trim.
   * @reached The excess counts toward the quota for up to two hours.
   */
  databaseLeavingShare: 0.5,
  /**
   * Maximum size of the compressed logs in PostgreSQL. They are retained for at most `logsMs`.
   * @reached The oldest logs are deleted from the database. The copies on the masters' disks are retained.
   * @user
   */
  databaseLogsBytesMax: 256 * mib,
  /**
   * How often a master retries the logs that it has not yet written to PostgreSQL.
   * @reached The logs are flushed.
   */
  logFlushMs: 2_000,
  /**
   * Maximum size of the logs that a master buffers in memory for PostgreSQL.
   * @reached The oldest buffered logs are stored only on disk, and the master logs a warning.
   */
  logBufferBytesMax: 32 * mib,
} as const;
