// Limits on gangs, environments and the result cache.
// ../limits.ts describes the format of the comments.

import { mib } from "./units.ts";

export const computeLimits = {
  // Gangs

  /**
   * Maximum number of members in a gang. All of them start in one batch.
   * @reached `too_large`.
   * @user
   */
  gangMax: 1_024,
  /**
   * How long a member tries to connect to another, and how long two members can be blocked sending to each other. A
   * member can start late if its worker has to fetch code or an input. Until the first barrier, the timeouts for
   * building the job's environment are added to the time to connect.
   * @reached The `ctx.gang` call rejects. If two ranks have each waited this long for the other to receive, both
   * sends reject.
   * @user
   */
  gangContactMs: 60_000,
  /**
   * Delay before operations that wait for a disconnected rank reject. This gives the leader time to cancel a failed
   * member's peers, so that only the first failure is reported.
   * @reached Operations that wait for the disconnected rank reject.
   */
  gangBrokenMs: 1_000,
  /**
   * Maximum size of a message between members. The entire message is held in memory.
   * @reached `send` rejects.
   * @user
   */
  gangMessageBytesMax: 256 * mib,
  /**
   * Maximum unread data that a member can have outstanding to one rank, so that a fast rank cannot exhaust a slow
   * rank's memory.
   * @reached `send` waits until that rank catches up.
   */
  gangUnreadBytesMax: 32 * mib,
  /**
   * Maximum number of connections to a member's port in addition to one per rank. Anyone on the network can connect
   * to the port.
   * @reached Further connections are closed. Members retry.
   */
  gangStrangersMax: 64,
  /**
   * Maximum number of members of one gang per worker, or one per CPU if that is more. A worker runs a limited number
   * of processes, and a member cannot wait for one to become free.
   * @reached The remaining members are placed on other workers.
   * @user
   */
  membersPerWorkerMax: 32,
  /**
   * Number of consecutive short rounds, each interrupted through no member's fault, after which a gang still restarts
   * immediately. A restart loop must not keep the cluster busy.
   * @reached The gang backs off before its next round, from 1 s up to 30 s.
   */
  roundsAtOnce: 3,

  // Environments and the cache

  /**
   * Maximum number of layers per environment. Each has at most `commandFilesMax` files or directories.
   * @reached `too_large`.
   * @user
   */
  layersMax: 8,
  /**
   * Initial backoff after a failed build, during which the worker gets no tasks with that environment. It doubles
   * with each failure.
   * @reached The worker can retry the build.
   */
  buildPauseMs: 30_000,
  /**
   * Maximum backoff after failed builds.
   * @reached The backoff stops increasing.
   */
  buildPauseMaxMs: 600_000,
  /**
   * Number of workers per platform that must fail to build the environment of a job that has not run yet.
   * @reached The attempt fails with `environment_failed`.
   * @user
   */
  failedBuildsMax: 3,
  /**
   * Default timeout for building a layer. Override it with `--prepare-timeout`.
   * @reached The build is killed, and its attempts end with `no_environment`.
   * @user
   */
  prepareMs: 1_800_000,
  /**
   * Default disk space for a worker's layers. Override it with `--environments-max`.
   * @reached Unused layers are deleted. If that is not enough, the attempts end with `no_environment`.
   * @user
   */
  environmentsBytesMax: 20 * 1_024 * mib,
  /**
   * Default maximum age of a cached result. Override it with `--cache-age`.
   * @reached The task runs again.
   * @user
   */
  cacheAgeMs: 7 * 24 * 3_600_000,
  /**
   * How long a worker waits for the leader to look up a cached result.
   * @reached The task runs.
   */
  cacheAnswerMs: 2_000,
  /**
   * Maximum number of attempts per cache lookup request. The response can include an inline result for each.
   * @reached The worker sends several requests.
   */
  cacheQuestionsMax: 128,
} as const;
