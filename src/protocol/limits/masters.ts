// Limits and timeouts for elections, clocks and the data that masters share.
// ../limits.ts describes the format of the comments.

import { mib } from "./units.ts";

export const masterLimits = {
  // Masters

  /**
   * How long a leader can assume that it is still the leader without a successful append.
   * @reached The leader stops dispatching until an append succeeds.
   */
  leaseMs: 1_500,
  /**
   * Interval at which an idle leader renews its lease. It is a third of the lease.
   * @reached A renewal is appended.
   */
  renewMs: 500,
  /**
   * Election timeout of a standby. It is the lease plus 10%, by which time the leader has stopped dispatching.
   * @reached The standby campaigns.
   */
  standAfterMs: 1_650,
  /**
   * Additional election delay per rank, so that standbys campaign one at a time.
   * @reached The next standby campaigns.
   */
  rankMs: 100,
  /**
   * Additional election delay for a standby whose state does not match the journal's digests, so that other standbys
   * campaign first.
   * @reached That standby campaigns too.
   */
  doubtMs: 3_000,
  /**
   * Interval between two checks that must both find the same stopped master holding the journal lock.
   * @reached That master is killed.
   */
  stoppedLookMs: 100,
  /**
   * Election delay per rank after a handover, so that the designated successor campaigns first.
   * @reached The next standby campaigns.
   */
  resignedMs: 200,
  /**
   * Minimum age of a term before a dropped connection can trigger an election, so that flapping connections cannot
   * cause an election loop. The election timeout still applies.
   * @reached A dropped connection can trigger an election.
   */
  termMinMs: 500,
  /**
   * How long a standby can be offline before it is removed from the list of masters until it returns. This outlasts a
   * reboot.
   * @reached Trims and feature level upgrades stop waiting for the offline master.
   */
  masterForgottenMs: 600_000,
  /**
   * On PostgreSQL, how long a master or worker can be offline before it and its disk are presumed gone.
   * @reached It is removed. A worker is retained if it joined by invitation, is cordoned or has the last copy of a
   * blob.
   */
  vanishedMs: 60_000,
  /**
   * How long requests are queued during an election.
   * @reached `not_leading`; retry.
   */
  heldMs: 5_000,
  /**
   * Maximum total size of the requests queued during an election.
   * @reached `not_leading`; retry.
   */
  heldBytesMax: 16 * mib,
  /**
   * Heartbeat interval at which masters report their progress to each other. Changes are reported twice as often.
   * @reached The connection is closed after 3 s without a heartbeat.
   */
  peerBeatMs: 500,
  /**
   * Timeout for reconnecting to the leader after a dropped connection.
   * @reached The leader is not presumed dead. Only a refused connection proves that.
   */
  peerDialMs: 300,
  /**
   * With `--listen`, how long a connection can stay open without sending a request, so that unauthenticated clients
   * cannot exhaust connections. A client gives a slow master as long to complete a handshake.
   * @reached The connection is closed.
   */
  silentConnectionMs: 20_000,
  /**
   * Maximum number of connections to a master's port. It exceeds the sum of `viewersMax` and `taskStreamsMax`, so
   * that readers of streams leave connections for workers and other clients.
   * @reached With `--listen`, a silent connection is closed. If there is none, the new connection is closed.
   * @user
   */
  masterConnectionsMax: 10_000,
  /**
   * Maximum staleness of a master's state before it reports that it is not ready.
   * @reached `/readyz` returns 503 with the reason.
   */
  readyLagMs: 5_000,
  /**
   * How long a master's calls to its journal may fail or hang before it reports that it is not ready.
   * @reached `/readyz` returns 503, and `skein status` shows the last error.
   */
  journalOutageMs: 5_000,
  /**
   * How long clearly more workers may reach a standby than the leader.
   * A master that has recently moved the lead for this reason waits longer, up to an hour.
   * @reached That standby takes over.
   */
  cutOffMs: 5_000,
  /**
   * Maximum skew between the masters' wall clocks, which are used for display and schedules.
   * @reached Both masters log a warning.
   */
  clockSkewMs: 1_000,
  /**
   * How long the wall clock must be stable after startup or a clock jump before it can end delays and backoffs, since
   * it may be briefly wrong.
   * @reached After startup or a clock jump, overdue work waits up to this long.
   */
  clockSteadyMs: 30_000,
  /**
   * Period after the wall clock is set back during which new waits use only cluster time, since the clock may be set
   * forward again.
   * @reached Outages do not count toward delays and backoffs that start in this period.
   */
  clockDoubtedMs: 10 * 60_000,
  /**
   * Minimum backoff that also gets a wall-clock deadline. Shorter backoffs use only cluster time, because a second
   * deadline for each of a million retries is not worth the memory.
   * @reached Outages do not count toward a shorter backoff.
   */
  backoffByWallMs: 10_000,
  /**
   * Timeout for replicating a payload to a second live master, which must happen before a journal entry references
   * it.
   * @reached `stalled`; retry in 1 s.
   */
  payloadSpreadMs: 5_000,
  /**
   * How long storing a result or a copy is retried, since a master with a failed disk may never succeed. There is no
   * time limit if the disk is only full.
   * @reached The task fails with the master's error.
   */
  storePatienceMs: 120_000,
  /**
   * Maximum disk space on a worker for results that no master can store.
   * @reached The worker stops starting attempts.
   */
  unstoredBytesMax: 2_048 * mib,
  /**
   * Maximum number of concurrent payload downloads from each other master.
   * @reached Further downloads wait.
   */
  payloadCopiesMax: 4,
  /**
   * Interval at which a master checks for referenced payloads that it is missing.
   * @reached It copies them from another master.
   */
  payloadLookMs: 5_000,
  /**
   * Maximum size of a master's disk cache of payloads that are also in the object store.
   * @reached The least recently used payloads are evicted.
   */
  payloadCacheBytesMax: 1_024 * mib,
  /**
   * How long a discarded object stays in the database, so that reads in progress can finish.
   * @reached The leader deletes it.
   */
  databaseTrashMs: 3_600_000,
  /**
   * How long a discarded object stays in a bucket, since a restored database may need it. Override it with
   * `--store-grace`.
   * @reached The leader deletes it.
   */
  bucketTrashMs: 7 * 24 * 3_600_000,
  /**
   * How long a read with `atLeast` waits for the master to apply that batch.
   * @reached `stalled`; try another master.
   */
  atLeastMs: 5_000,
  /**
   * Maximum number of elections recorded in the state. They distinguish journals that forked from the same copy.
   * @reached An older position is assumed to belong to this journal.
   */
  electionsMax: 1_000,
  /**
   * How long a master that is missing data waits for a master that may have it.
   * @reached It starts, or runs for election, with the data it has, and reports what is missing.
   */
  catchUpMs: 15_000,
  /**
   * Maximum number of open alerts recorded in the state, not counting `BatchesLost`.
   * @reached Further alerts are recorded when there is space. `skein status` still shows them.
   */
  alertsMax: 32,

  // The master that an application starts

  /**
   * How long `skein master --ensure` waits for another launcher, and then for the master to be ready.
   * @reached `unreachable`. An application tries again.
   */
  launchMs: 60_000,
  /**
   * How long a master that an application has started keeps running without a client.
   * @reached It exits. The application's next start launches it again.
   * @user
   */
  launchedIdleMs: 600_000,
  /**
   * How long a master that a test has started keeps running without a client, while the test's process lives.
   * @reached It exits. The next test launches it again.
   */
  launchedTestIdleMs: 10_000,
  /**
   * How long a master that an application has started waits after SIGTERM for hosted workers to leave.
   * @reached It exits.
   */
  launchedLeaveMs: 60_000,
  /**
   * How long such a master may take to exit when it is stopped or replaced.
   * @reached It is killed. If its process cannot be identified, the command fails with `conflict`.
   */
  launchedStopMs: 15_000,
  /**
   * Maximum size of the log of such a master.
   * @reached The content of `master.log` replaces that of `master.log.1`.
   */
  launchedLogBytesMax: 4 * mib,
} as const;
