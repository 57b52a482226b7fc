// Limits and intervals for scaling services and pools of machines.
// ../limits.ts describes the format of the comments.

export const scalingLimits = {
  // Scaling

  /**
   * How long a service can be idle before it scales to zero. A cold start costs the next caller more than an idle
   * replica costs the cluster.
   * @reached A service with a minimum of 0 replicas stops its last one.
   */
  sleepAfterMs: 5 * 60_000,
  /**
   * Interval at which the leader evaluates service load and `skein autoscale` polls the leader. Gateways report their
   * load at the same interval.
   * @reached The leader evaluates each autoscaled service, and `skein autoscale` polls the leader.
   */
  scalingLookMs: 1_000,
  /**
   * Stabilization window for scaling a service down. Load that has just dropped often returns.
   * @reached The service scales down to its peak demand in the window.
   */
  scaleDownMs: 60_000,
  /**
   * Maximum stabilization window. Each scale-down quadruples the window, so that periodic load does not start and
   * stop replicas all day.
   * @reached The window stops growing. It is reset after three times this long without a scale-down.
   */
  scaleDownMaxMs: 10 * 60_000,
  /**
   * Maximum number of pools. The leader evaluates the pending work for each one.
   * @reached `too_large`.
   * @user
   */
  poolsMax: 100,
  /**
   * Maximum number of machines per pool. `skein autoscale` checks every machine name at startup.
   * @reached `invalid`; use a second pool.
   * @user
   */
  poolMachinesMax: 1_000,
  /**
   * Target time for a pool to finish its pending work. Less work than that would be done before a new machine has
   * booted.
   * @reached The pool grows until it can finish the pending work in this time.
   */
  poolHorizonMs: 60_000,
  /**
   * Assumed run time of a job's tasks until one has finished.
   * @reached A task that has already run longer is estimated by its elapsed time.
   */
  poolRunUnknownMs: 10_000,
  /**
   * How long work must wait before a pool grows. A brief backlog does not justify a new machine.
   * @reached The pool grows.
   */
  poolWaitMs: 5_000,
  /**
   * Minimum time for a pool to double in size, so that the first machines can measure run times.
   * @reached The pool can double again.
   */
  poolGrowMs: 30_000,
  /**
   * How long a pool can have a surplus machine. Booting a machine costs more than a few idle minutes.
   * @reached A machine that was not needed during this time is drained.
   */
  poolIdleMs: 5 * 60_000,
  /**
   * Minimum interval between removals of machines from a pool. Blobs and replicas need time to move.
   * @reached The next machine can be drained.
   */
  poolShrinkMs: 60_000,
  /**
   * Timeout for a new machine to join the cluster. Large images boot slowly.
   * @reached The machine is removed, and a replacement is requested.
   * @user
   */
  poolJoinMs: 10 * 60_000,
  /**
   * How long a pool waits for a lost worker to return. This outlasts a worker restart.
   * @reached The lost worker's machine is removed, unless it has the last copy of a blob.
   */
  poolLostMs: 60_000,
  /**
   * Duration of an autoscaler's lease on its pool. The lease keeps two autoscalers from adding and removing the same
   * machine.
   * @reached An autoscaler that cannot renew its lease kills its scripts, and another one can take over.
   */
  poolLeaseMs: 15_000,
  /**
   * Timeout for a script that adds or removes a machine. A hung script ties up a machine name.
   * @reached The script is killed and counts as failed.
   * @user
   */
  poolScriptMs: 5 * 60_000,
  /**
   * Maximum number of concurrent scripts, because cloud APIs are rate-limited.
   * @reached Further scripts wait.
   */
  poolScriptsMax: 8,
  /**
   * Initial backoff after a script fails or a machine does not join. It doubles with each failure.
   * @reached The autoscaler retries.
   */
  poolRetryMs: 10_000,
  /**
   * Maximum backoff after such failures. It is long so that a broken image does not incur machine costs all day.
   * @reached The backoff stops increasing.
   */
  poolRetryMaxMs: 30 * 60_000,
} as const;
