// Limits on assigning tasks to workers, including rate limits.
// ../limits.ts describes the format of the comments.

import { mib } from "./units.ts";

export const placementLimits = {
  // Placement

  /**
   * Maximum number of tasks in one range order or outcome block. This is about a millisecond of work for a slot.
   * @reached A new block is started.
   */
  blockTasksMax: 256,
  /**
   * Maximum number of tasks that one range entry can affect, so that applying it takes at most 5 ms (K7).
   * @reached The rest are processed in the next turn.
   */
  sliceTasksMax: 10_000,
  /**
   * Maximum number of ready jobs that one entry regroups after a deploy. A packed one takes about 20 µs (K7).
   * @reached The rest are regrouped in the next turns.
   */
  regroupedJobsMax: 1_000,
  /**
   * Default number of concurrent attempts per core on a worker. The default is at least 32, and at least `--cpus`.
   * Override it with `--slots-max`. Each attempt needs a process, however little CPU it uses. Sleeping tasks and
   * replicas do not count. A low limit on open files overrides both.
   * @reached Further tasks wait on the master or run on other workers. `skein why` reports the limit.
   * @user
   */
  slotsPerCore: 16,
  /**
   * Lower bound on the default for `--slots-max`. The default is also never below the worker's `--cpus`.
   * @reached Further tasks wait on the master or run on other workers. `skein why` reports the limit.
   */
  slotsLeast: 32,
  /**
   * Maximum value of `--slots-max`.
   * @reached The worker does not start.
   * @user
   */
  slotsMax: 10_000,
  /**
   * Maximum number of devices of one kind on a worker, and of device kinds. Device names are journaled with each
   * registration.
   * @reached The worker exits with code 2.
   * @user
   */
  devicesMax: 64,
  /**
   * How long a killed process can take to release a device.
   * @reached The device remains allocated, and the worker starts no tasks until the process exits.
   */
  deviceExitMs: 60_000,
  /**
   * Maximum number of queues that a worker can list with `--queue`. Placement scans them for each class.
   * @reached The worker does not start.
   * @user
   */
  workerQueuesMax: 64,
  /**
   * Maximum number of attempts sent ahead per slot.
   * @reached Further tasks wait on the master.
   */
  aheadPerSlotMax: 1_024,
  /**
   * Number of attempts that can be sent ahead to a worker even if it has few slots, to keep it busy during commits.
   * @reached Further tasks wait on the master.
   */
  aheadPerWorker: 8_192,
  /**
   * Maximum size of the inputs sent ahead to one worker, estimated from the job's next inputs. They are buffered in
   * the leader's socket and in the worker's memory.
   * @reached Further tasks wait on the master.
   */
  aheadBytesMax: 16 * mib,
  /**
   * Maximum work sent ahead per slot, in measured run time. A higher-priority task may have to wait this long.
   * @reached Further tasks wait on the master.
   */
  aheadMs: 100,
  /**
   * Maximum work sent ahead per permit of a hosted worker, in measured run time. It keeps the permit busy during a commit.
   * @reached Further jobs wait in their queue. Longer jobs always do.
   */
  hostedAheadMs: 10,
  /**
   * Maximum number of attempts sent ahead per permit of a hosted worker.
   * @reached Further jobs wait in their queue.
   */
  hostedAheadPerPlaceMax: 64,
  /**
   * Maximum number of jobs with attempts sent ahead to one worker.
   * @reached Further jobs wait on the master.
   */
  aheadRunsMax: 1_024,
  /**
   * How long a small job can wait on a worker behind tasks that run longer than expected.
   * @reached The worker's small jobs are recalled, and none are sent ahead until it finishes an attempt.
   */
  aheadAgeMs: 250,
  /**
   * Maximum number of jobs per class that placement checks individually because their tasks avoid certain workers.
   * @reached Other jobs are placed first.
   */
  headTasksMax: 64,
  /**
   * How long a class waits before it reserves a worker, so that small tasks cannot starve large ones.
   * @reached The class reserves a worker.
   */
  reserveAfterMs: 60_000,
  /**
   * How long a retry waits for a worker that has not failed it, after its backoff.
   * @reached It may return to the same worker, unless that worker keeps failing.
   */
  retryElsewhereMs: 30_000,
  /**
   * Consecutive failures of similar tasks on one worker.
   * @reached Until it succeeds, it gets only occasional retries, if another worker could run them.
   */
  failingStreak: 3,
  /**
   * How long a retry avoids such a worker while no similar task succeeds.
   * @reached It may go to that worker.
   */
  failingWaitMs: 60_000,
  /**
   * Consecutive failures of similar tasks that bad inputs are unlikely to explain.
   * @reached `brokenWaitMs` applies instead of `failingWaitMs`.
   */
  brokenStreak: 10,
  /**
   * How long a retry avoids a broken worker while no similar task succeeds.
   * @reached It may go to that worker, unless another worker is running a similar task.
   */
  brokenWaitMs: 60 * 60_000,
  /**
   * The interval between the retries that a failing worker gets as probes.
   * @reached It stops doubling, except for last attempts.
   */
  probeIntervalMaxMs: 4 * 60_000,

  // Rates

  /**
   * How late a rate-limited start can be without delaying later starts. A leader that wakes late must not lower the
   * rate, and an idle period must not build up a burst.
   * @reached Starts that go unused for longer are forfeited.
   */
  rateStepMs: 100,
  /**
   * How long a limit keeps room for a call whose turn has come, while its job waits for a worker.
   * @reached Other calls get the room, and this one gets the next turn when its job runs.
   */
  limitInvitationMs: 5_000,
  /**
   * The same while the job is replaying, and how long its task then gets no other turn unless one of its jobs starts.
   * @reached Other calls get the room.
   */
  limitInvitationMaxMs: 60_000,
  /**
   * The longest wait for a rate or a pause that a step spends in its process.
   * @reached The task is suspended, unless another of its steps is running.
   */
  limitLingerMs: 2_000,
  /**
   * The number of steps that may wait for one limit in their processes although other jobs need their permits.
   * @reached They are suspended.
   */
  limitLingerersMax: 32,
  /**
   * The number of limits from `defineLimit` that the cluster remembers.
   * @reached The oldest one that is not in use is forgotten until its next use.
   */
  declaredLimitsMax: 1_000,
  /**
   * Maximum number of starts per period in a rate limit, which keeps the arithmetic exact.
   * @reached `invalid`; use a shorter period.
   * @user
   */
  rateCountMax: 1_000_000,
  /**
   * Maximum period of a rate limit, which keeps the arithmetic exact.
   * @reached `invalid`.
   * @user
   */
  ratePeriodMaxMs: 365 * 86_400_000,
  /**
   * Maximum number of concurrency keys with a rate limit. Each stays in the masters' memory until its next start is
   * allowed.
   * @reached A rate-limited job with a new key gets `overloaded`.
   * @user
   */
  rateKeysMax: 100_000,
} as const;
