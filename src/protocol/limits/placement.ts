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
   * Number of consecutive failures of similar tasks after which a worker counts as failing.
   * @reached Until an attempt succeeds there, the worker gets only occasional retries, if another worker could run them.
   */
  failingStreak: 3,
  /**
   * How long a retry avoids a failing worker while no similar task succeeds.
   * @reached The retry may be assigned to that worker.
   */
  failingWaitMs: 60_000,
  /**
   * Number of consecutive failures of similar tasks after which a worker counts as broken. Bad inputs are unlikely to
   * explain so many.
   * @reached `brokenWaitMs` applies instead of `failingWaitMs`.
   */
  brokenStreak: 10,
  /**
   * How long a retry avoids a broken worker while no similar task succeeds.
   * @reached The retry may be assigned to that worker, unless another worker is running a similar task.
   */
  brokenWaitMs: 60 * 60_000,
  /**
   * Maximum interval between the retries that are sent to a failing worker as probes.
   * @reached The interval stops doubling, except for a task's last attempt.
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
   * How long a limit reserves capacity for the call at the front of its wait queue, while the call's job waits for a
   * worker.
   * @reached Other calls get the capacity. This call is served next once its job runs.
   */
  limitInvitationMs: 5_000,
  /**
   * Replaces `limitInvitationMs` while the job is replaying. If a reservation expires, similar jobs get no other until
   * this long after it began, unless one of them starts.
   * @reached Other calls get the capacity.
   */
  limitInvitationMaxMs: 60_000,
  /**
   * Maximum time for which a step keeps its process while it waits for a rate limit or a pause.
   * @reached The task is suspended, unless another of its steps is running.
   */
  limitLingerMs: 2_000,
  /**
   * Maximum number of steps that keep their processes while they wait for one limit, even though other jobs need their
   * permits.
   * @reached Their tasks are suspended.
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
