// Limits on capturing, shipping and retaining task output.
// ../limits.ts describes the format of the comments.

import { kib, mib } from "./units.ts";

export const logLimits = {
  // Logs

  /**
   * Maximum captured output per attempt, including the values of `ctx.emit`, so that one task cannot fill a disk.
   * @reached Further output is dropped, with a note in the log and a `gap` in the stream. A replica's log drops its oldest output instead.
   * @user
   */
  logBytesMax: 64 * mib,
  /**
   * Maximum size of a log that shares a file with other logs on its worker. A separate file costs a block and an
   * inode.
   * @reached The log is moved to its own file.
   */
  logShortBytesMax: 16 * kib,
  /**
   * Size of a segment of short logs on a worker. Logs are deleted and searched one segment at a time.
   * @reached A new segment is started.
   */
  logWorkerSegmentBytes: 8 * mib,
  /**
   * Maximum total size of the logs on a worker's disk.
   * @reached The oldest files are removed.
   * @user
   */
  logsWorkerBytesMax: 1_024 * mib,
  /**
   * Interval at which a worker pushes task output to the masters.
   * @reached Until the next push, new output exists only on the worker.
   */
  logPushMs: 200,
  /**
   * Maximum size of a log push. A master's event loop handles this much in about a millisecond.
   * @reached `too_large`. Workers split their pushes.
   */
  logPushBytesMax: 1 * mib,
  /**
   * Maximum log data pushed per second, so that results take priority on a worker's network.
   * @reached The rest is pushed later from the worker's disk.
   */
  logPushSecondBytes: 16 * mib,
  /**
   * Maximum log data that a worker buffers in memory.
   * @reached The rest is read from disk.
   */
  logShipBytesMax: 8 * mib,
  /**
   * Maximum number of unpushed log files that a worker tracks in memory.
   * @reached The worker scans those jobs' directories later.
   */
  logShipAttemptsMax: 50_000,
  /**
   * Maximum pushed log data waiting to be written to a master's disk.
   * @reached Pushes get `overloaded`; retry in 1 s.
   */
  logIntakeBytesMax: 16 * mib,
  /**
   * Retention period for logs on masters and workers.
   * @reached Entire segments are removed, oldest first.
   * @user
   */
  logsMs: 7 * 24 * 3_600_000,
  /**
   * Maximum total size of the logs on a master's disk, or an eighth of that disk if that is less.
   * @reached Entire segments are removed, oldest first.
   * @user
   */
  logsBytesMax: 2_000 * mib,
  /**
   * Size of a log segment on a master. Logs are deleted one segment at a time.
   * @reached A new segment is started.
   */
  logSegmentBytes: 64 * mib,
  /**
   * Maximum line length in a log search.
   * @reached The line is treated as several lines.
   * @user
   */
  logLineBytesMax: 1 * mib,
  /**
   * Maximum number of lines in a log tail. The response is built in memory.
   * @reached `bad_request`. A response above 8 MiB is returned with fewer lines and marked as truncated.
   * @user
   */
  logTailLinesMax: 10_000,

  // Streams

  /**
   * Maximum size of the JSON of one `ctx.emit`. The leader holds one value at a time in memory for each reader.
   * @reached `too_large`, which fails the task without a retry.
   * @user
   */
  emitBytesMax: 1 * mib,
  /**
   * Maximum number of open streams of emitted values and followers of tenants. The leader serves them all, and its port must keep
   * some of its connections for other requests.
   * @reached `overloaded`; retry in 5 s.
   * @user
   */
  taskStreamsMax: 3_000,
  /**
   * Maximum number of the streams under `taskStreamsMax` that one standby forwards to the leader. A stream may stay
   * open for days, so streams must leave room for other requests.
   * @reached `unreachable`. Connect to another master.
   * @user
   */
  forwardedStreamsMax: 768,
  /**
   * Interval of the keep-alives in such a stream. They let a client notice a dead connection.
   * @reached The leader sends a `tick`. A client reconnects after 4 s without data.
   */
  streamTickMs: 1_500,
  /**
   * Fraction of the leader's memory or heap limit, whichever is less, for the changes that it buffers for all followers of
   * tenants, at 1,000 bytes each. The changes that are being sent have a second share of this size.
   * @reached The slowest followers of the tenant with the most changes catch up from the archive, as after a reconnect.
   * @user
   */
  followedShare: 0.02,
  /**
   * Maximum number of logs that a worker sends to one master at a time. Each reader of a running task's stream
   * needs one.
   * @reached Further readers get the masters' copy, which is up to a push interval behind.
   */
  logReadersMax: 512,
} as const;
