// Limits on workers, their attempts, and the transfers between them.
// ../limits.ts describes the format of the comments.

import { kib, mib } from "./units.ts";

export const workerLimits = {
  // Workers

  /**
   * Interval between the frames of a session that is not in rest mode (W19).
   * @reached A ping is sent.
   */
  pingMs: 1_000,
  /**
   * Maximum interval between the frames of an idle worker's session. With a longer interval, the worker would be slow to
   * find the replacement of a cluster's only master.
   * @reached The master asks for a response.
   */
  restMs: 4_000,
  /**
   * How long a resting worker may take to respond to the wake-up that precedes an order.
   * @reached The worker is marked suspect, and the order goes to another.
   */
  wakeMs: 1_200,
  /**
   * How long a worker can be unresponsive before it is marked suspect. This equals three missed pings.
   * @reached The worker gets no new work and reconnects.
   */
  suspectAfterMs: 3_000,
  /**
   * How long a worker can be unresponsive before it is declared lost. This outlasts a brief stall or a switch reboot.
   * @reached The worker is declared lost, and its tasks are restarted elsewhere.
   * @user
   */
  lostAfterMs: 15_000,
  /**
   * How long a lost worker remains listed, in cluster time.
   * @reached The worker is removed, unless it has the last copy of a blob.
   */
  lostWorkerMs: 24 * 3_600_000,
  /**
   * Maximum number of lost workers that remain listed, which keeps the worker list small.
   * @reached The workers that were lost first are removed.
   */
  lostWorkersMax: 10_000,
  /**
   * Timeout for connecting to a worker's port. The port is probed twice to confirm that the process has exited.
   * @reached Unless the connection is refused, the worker is presumed alive.
   */
  exitDialMs: 300,
  /**
   * How long a worker can be without a session before its port is probed, since it may have died while no master was
   * connected. A live worker always accepts, because its port stays open until the process exits.
   * @reached The port is probed repeatedly.
   */
  confirmExitMs: 1_000,
  /**
   * Cooldown for a worker that returned work on its own initiative. It would return new work too, at a cost of two
   * batches.
   * @reached The worker is assigned work again.
   */
  returnedRestMs: 1_000,
  /**
   * Maximum number of times per window that a different process can take over a worker id. Two workers with the same
   * id would otherwise replace each other forever.
   * @reached `worker_id_in_use`.
   */
  incarnationChangesMax: 3,
  /**
   * Length of the window for `incarnationChangesMax`.
   * @reached Older changes no longer count.
   */
  incarnationWindowMs: 60_000,
  /**
   * Fraction of workers that must become unresponsive together to engage the partition guard. At that point the leader is the
   * more likely cause (L8).
   * @reached The partition guard engages, and the workers are not yet declared lost.
   */
  brakeShare: 0.3,
  /**
   * Minimum number of unresponsive workers that engages the partition guard.
   * @reached The partition guard engages, and the workers are not yet declared lost.
   */
  brakeWorkersMin: 3,
  /**
   * Cooldown after the partition guard ends, during which unresponsive workers are declared lost as usual.
   * @reached The partition guard can engage again.
   */
  brakeWindowMs: 10_000,
  /**
   * Maximum time that the partition guard stays engaged.
   * @reached The unresponsive workers are declared lost.
   */
  brakeMs: 60_000,
  /**
   * Grace period for an attempt to exit before it is killed. A healthy replica that is shutting down gets its
   * `--drain` period.
   * @reached The process group is killed.
   * @user
   */
  killGraceMs: 5_000,
  /**
   * Time for a command's background processes to end after it has exited with 0.
   * @reached They are killed, and the attempt fails.
   * @user
   */
  leftoversMs: 30_000,
  /**
   * Fraction of a slot's memory, or of the memory still free after its first task, that finished tasks can leave
   * allocated. Leaked memory must not cause later tasks to fail.
   * @reached The slot is replaced before its next task.
   */
  leftBehindShare: 0.5,
  /**
   * Maximum value of `perSlot`. If a slot dies, all of its attempts run again.
   * @reached `invalid`.
   * @user
   */
  perSlotMax: 10_000,
  /**
   * Factor by which `perSlot` is reduced for an attempt each time it dies with a shared slot. Journal replay depends
   * on this value.
   * @reached An attempt that dies while running alone counts as failed.
   */
  suspectsDivisor: 16,
  /**
   * How long an attempt can block the event loop of a shared slot.
   * @reached The slot gets no new attempts until it responds.
   */
  blockedMs: 1_000,
  /**
   * How long a shared slot can stay blocked, or keep running after an attempt has left it unsafe to reuse.
   * @reached The slot is killed, and its attempts run again.
   */
  retireMs: 30_000,
  /**
   * Maximum size of a frame in a worker session.
   * @reached The connection is closed.
   */
  frameBytesMax: 8 * mib,
  /**
   * Maximum padding that `skein doctor` sends to test the network. It spans several packets on any link.
   * @reached `invalid`.
   */
  probeBytesMax: 64 * kib,
  /**
   * Maximum size of the unrecorded outcomes and large results on a worker. At 80%, the worker stops starting
   * attempts.
   * @reached If outcomes fill the spool, the worker returns its work. If results fill it, new orders wait.
   */
  spoolBytesMax: 256 * mib,
  /**
   * Maximum size of the reports that a worker has sent and the leader has not yet recorded. A larger report is sent
   * on its own.
   * @reached The rest are sent as earlier reports are recorded.
   */
  unrecordedBytesMax: 16 * mib,
  /**
   * Maximum time for which the leader delays the success of a named job that nothing waits for, so that it shares a
   * commit with the next request.
   * @reached The outcome is committed on its own.
   */
  outcomeDelayMs: 50,
  /**
   * Maximum size of a recorded error, including its message, stack and output tail.
   * @reached The error is truncated, and `cut` is set.
   * @user
   */
  errorBytesMax: 8 * kib,
  /**
   * Maximum number of an error's own properties that are recorded, such as `code` and `status`. Their total size is
   * limited to 2 KiB.
   * @reached Further properties are omitted, and `cut` is set.
   * @user
   */
  errorFieldsMax: 16,
  /**
   * Maximum length of a recorded error property. A longer string is usually an entire response or query.
   * @reached The property is omitted, and `cut` is set.
   * @user
   */
  errorFieldCharsMax: 256,
  /**
   * Maximum delay for `ctx.retryAfter`, so that a bad header cannot pause a task or a key for years.
   * @reached The delay is capped at this value.
   * @user
   */
  retryAfterMaxMs: 86_400_000,
  /**
   * Maximum number of times that `ctx.retryAfter` retries a task without using an attempt. An external service may
   * reject the task forever.
   * @reached The delay still applies, but each further retry counts as a failure.
   * @user
   */
  retriesLaterMax: 100,
  /**
   * Maximum number of paused concurrency keys. A pause outlives its jobs, so the limit on jobs does not bound this
   * number.
   * @reached Only the task that called `ctx.retryAfter` is delayed.
   * @user
   */
  pausedKeysMax: 100_000,

  // Hosted workers

  /**
   * Default number of attempts per queue that a hosted worker runs concurrently. `setConcurrency` overrides it.
   * Leaders and workers must agree on this value.
   * @reached Further jobs of the queue wait, or run on another worker.
   * @user
   */
  placesPerQueue: 10,
  /**
   * Maximum concurrency of one queue or task on a hosted worker.
   * @reached `invalid`.
   * @user
   */
  placesMax: 10_000,
  /**
   * Maximum number of queues, and of tasks, for which a hosted worker sets a concurrency. Every registration is
   * journaled with all of them.
   * @reached `invalid`.
   * @user
   */
  placeLimitsMax: 1_000,
  /**
   * How long a task that is suspected of crashing its hosted worker waits after each crash, and how long a new worker
   * runs only other tasks. Journal replay depends on this value.
   * @reached The task can start again.
   */
  suspectDelayMs: 10_000,
  /**
   * How long a hosted worker that is lost or gone remains listed, in cluster time. Each start of an application has a
   * new worker id.
   * @reached The worker is removed.
   */
  lostHostedWorkerMs: 60_000,
  /**
   * Maximum size of a result, a checkpoint, a step's value or a stored file on a hosted worker, which keeps them in memory.
   * @reached A result or a step's value cannot be read. Otherwise `too_large`, without a retry.
   * @user
   */
  hostedValueBytesMax: 16 * mib,
  /**
   * Maximum size of the outcomes that a hosted worker keeps in memory while no leader records them.
   * @reached It starts no more attempts.
   */
  hostedSpoolBytesMax: 32 * mib,
  /**
   * Maximum size of the output of `ctx.log` and `ctx.emit` that a hosted worker keeps in memory, including some
   * overhead for each record.
   * @reached The oldest output is dropped, up to the first emitted value that has not been pushed to a master. The log
   * reports any gap.
   * @user
   */
  hostedLogBytesMax: 4 * mib,
  /**
   * Replaces `hostedLogBytesMax` while emitted values are waiting to be pushed. It fits everything that one attempt may
   * emit in a burst.
   * @reached The oldest values are dropped, and their readers get a `gap`.
   */
  hostedUnpushedBytesMax: 72 * mib,
  /**
   * How long the event loop of a hosted worker's application may be blocked.
   * @reached The worker disconnects until the loop responds, so its jobs move to other workers.
   * @user
   */
  hostedBlockMs: 300_000,
  /**
   * How long an aborted attempt may keep running on a hosted worker, which cannot kill it.
   * @reached It is overdue: it frees its permit and is reported as a stall, but keeps its key until it stops or is abandoned.
   * @user
   */
  hostedOverdueMs: 30_000,
  /**
   * Maximum number of overdue attempts that a hosted worker reports.
   * @reached Further ones keep their permits.
   */
  hostedOverdueMax: 1_000,

  // Transfers between workers

  /**
   * Maximum number of chunks per blob. Readers advertise to each other which chunks they have.
   * @reached The chunk size grows beyond 1 MiB.
   */
  chunksMax: 4_096,
  /**
   * Maximum number of peers that a reader uses for one blob.
   * @reached The reader drops the peers that the leader returned least recently.
   */
  fetchPeersKeptMax: 16,
  /**
   * Maximum number of concurrent chunk requests per reader and blob.
   * @reached Further requests wait.
   */
  chunkRequestsMax: 16,
  /**
   * Maximum number of chunks that a worker sends concurrently.
   * @reached Further requests are queued.
   */
  chunkAnswersMax: 8,
  /**
   * How long a chunk request can stay queued.
   * @reached Status 503. The reader retries with the same peer or another one.
   */
  chunkQueueMs: 1_000,
  /**
   * Time after which a chunk is considered late, unless four times the typical latency is longer.
   * @reached The chunk is also requested from another peer.
   */
  chunkLateMs: 2_000,
  /**
   * How long a reader waits for the next byte from a worker.
   * @reached The request fails and is retried with another peer.
   */
  peerSilentMs: 10_000,
  /**
   * How long a connection to a worker's port can be idle, or a write to a worker can be blocked.
   * @reached The connection is closed.
   */
  peerStalledMs: 60_000,
  /**
   * How long a worker waits for a master that is relaying a client's paused upload or download.
   * @reached The connection is closed.
   */
  relayStalledMs: 3_600_000,
  /**
   * Maximum number of connections to a worker's port.
   * @reached A connection that has not presented a grant is closed. If there is none, the new connection is closed.
   */
  peerConnectionsMax: 4_096,
  /**
   * Maximum number of additional connections that a worker forwards from gateways to its replicas.
   * @reached The worker refuses the new connection, and the gateway tries another replica.
   */
  forwardedConnectionsMax: 16_384,
  /**
   * Maximum number of connections from a worker's replicas and tasks to `SKEIN_URL`.
   * @reached The new connection is closed.
   */
  tunnelConnectionsMax: 8_192,
} as const;
