// Limits on schedules, hooks and topics, which create jobs automatically.
// ../limits.ts describes the format of the comments.

import { mib } from "./units.ts";

export const triggerLimits = {
  // Schedules

  /**
   * Maximum number of schedules per cluster. Each is held in the masters' memory with its input.
   * @reached `too_large`. Use one schedule whose task enqueues a job per tenant.
   * @user
   */
  schedulesMax: 10_000,
  /**
   * Minimum interval of a schedule. Each run is a job in the journal.
   * @reached A shorter interval is rejected with `invalid`.
   * @user
   */
  scheduleEveryMinMs: 1_000,
  /**
   * Maximum length of a cron expression.
   * @reached `invalid`.
   * @user
   */
  cronCharsMax: 256,
  /**
   * How late a run can start before it counts as missed, so that a failover does not skip a run.
   * @reached With `missed: "none"`, the missed run is skipped.
   * @user
   */
  scheduleLateMs: 60_000,
  /**
   * How far the leader's clock can jump backward before schedules are recomputed, so that a clock that briefly showed
   * the wrong year does not stop them.
   * @reached The next run of every schedule is recomputed.
   */
  scheduleStepBackMs: 3_600_000,
  /**
   * Maximum interval at which the leader reads the wall clock while a schedule is pending. Timers do not detect clock
   * jumps or system sleep.
   * @reached The leader reads the clock again.
   */
  scheduleLookMs: 1_000,
  /**
   * Maximum number of runs started per batch, so that other requests are not starved when thousands of schedules are
   * due together.
   * @reached Further runs start in the next batch.
   */
  scheduleRunsAtOnce: 100,

  // Hooks

  /**
   * Maximum number of hooks per cluster. Every finished job is matched against all of them.
   * @reached A new hook is rejected with `conflict`.
   * @user
   */
  hooksMax: 100,
  /**
   * Maximum number of tasks that a hook can list with `--for`. Every finished job is matched against all of them.
   * @reached The hook is rejected with `invalid`.
   * @user
   */
  hookTasksMax: 100,
  /**
   * Number of pending occurrences from which a hook is lagging, because it is paused or cannot create its jobs. They are
   * kept in the masters' memory.
   * @reached Nothing is dropped. The status warns, and if the memory is full, no new job starts until the hook has caught up.
   * @user
   */
  hookWaitingMax: 50_000,
  /**
   * Maximum number of jobs that hooks create per batch, so that other requests are not starved when thousands of jobs
   * fail together.
   * @reached Further jobs are created in the next batch.
   */
  hookJobsAtOnce: 200,
  /**
   * Maximum number of concurrent jobs per hook, unless its task has its own concurrency key. A flood of failures must
   * not occupy every worker.
   * @reached Further jobs wait in the `hooks` queue.
   * @user
   */
  hookRunningMax: 4,
  /**
   * Delay after a hook's job is rejected. Each retry writes a journal entry.
   * @reached The leader retries.
   */
  hookRetryMs: 10_000,
  /**
   * Maximum size of a finished job's input that is passed to a hook's task, which may have far less memory than that
   * job had.
   * @reached The event has `omitted: "too_large"` in place of the input.
   * @user
   */
  hookInputBytesMax: 4 * mib,
  /**
   * Minimum interval between a webhook's jobs, to avoid flooding a chat channel.
   * @reached Occurrences during the interval are combined into one call.
   */
  webhookQuietMs: 60_000,
  /**
   * Maximum length of a webhook's URL.
   * @reached `invalid`.
   * @user
   */
  webhookUrlCharsMax: 2_048,
  /**
   * Maximum number of occurrences described in one webhook call. Receivers expect small bodies.
   * @reached The rest are only counted.
   * @user
   */
  webhookExamplesMax: 10,
  /**
   * Maximum length of an error message in a webhook call, and of each quoted string in its `text`.
   * @reached The string is truncated.
   * @user
   */
  webhookTextMax: 300,
  /**
   * Maximum number of attempts for a webhook's job. The backoff doubles from 15 s, with jitter, and totals one to two
   * hours.
   * @reached The job fails. Resend it with `skein job retry`.
   * @user
   */
  webhookAttempts: 10,
  /**
   * Timeout for a webhook's response. Standard Webhooks recommends 15 to 30 s.
   * @reached The attempt fails.
   * @user
   */
  webhookTimeoutMs: 15_000,

  // Topics

  /**
   * Maximum number of topics with subscribers per cluster.
   * @reached A worker that would add another one is refused. Remove unused subscriptions with `skein topic unsubscribe`.
   * @user
   */
  topicsMax: 1_000,
  /**
   * Maximum number of subscribers per topic, because one batch holds all jobs of a message. The same number of former
   * subscribers is remembered, so that their jobs still prevent duplicates.
   * @reached A worker that would add another one is refused. Let one subscriber enqueue the additional jobs.
   * @user
   */
  subscribersMax: 100,
} as const;
