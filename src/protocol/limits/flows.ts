// Limits on apps and on what their tasks do: children, steps and events.
// ../limits.ts describes the format of the comments.

import { kib, mib } from "./units.ts";

export const flowLimits = {
  // Children and steps

  /**
   * Maximum number of children per task. They stay in the masters' memory until the parent task finishes. The
   * child of an invoke counts only until its result is recorded.
   * @reached `too_large`. Use `ctx.invokeAll` or `map`, which create one job with many tasks.
   * @user
   */
  childrenMax: 10_000,
  /**
   * Maximum nesting depth of children, so that unbounded recursion cannot fill the cluster.
   * @reached `too_deep`.
   * @user
   */
  childDepthMax: 16,
  /**
   * Maximum number of similar tasks that wait for their children on one worker, or per permit of a hosted worker.
   * Tasks are similar if they have the same name, queue, priority and needs. Each keeps its process, so the limit is
   * lower once they take a quarter of the worker's memory, or a sixth of the processes that it can open.
   * @reached The worker starts no more such tasks until one has finished. Other tasks are unaffected.
   * @user
   */
  asleepMax: 32,
  /**
   * Maximum number of connections for one slot's `ctx.skein`, half of which can stream the progress of children. A
   * parent can wait for thousands of children, and many parents can sleep on one worker.
   * @reached With 16 streams open, the next one starts when one of them closes or its job finishes.
   */
  slotConnectionsMax: 32,
  /**
   * How long a job holds failed tasks for a manual retry, measured from the first one, so that an unattended job
   * eventually finishes.
   * @reached All of the job's held tasks fail.
   * @user
   */
  heldTaskMs: 7 * 86_400_000,
  /**
   * Maximum number of steps, waits and invokes per task. Every attempt reads all of them. An undo has no such limit.
   * @reached The job is parked with `too_large` before a further call begins. Each `skein job release` raises the job's limit by this number.
   * @user
   */
  stepsMax: 20_000,
  /**
   * Maximum number of concurrent calls between a workflow's steps whose order is recorded, such as submits, enqueues and
   * the items of a stream. An undo has no such limit.
   * @reached The job is parked with `too_large` before a further step or wait begins. Each `skein job release` raises the job's limit by this number.
   * @user
   */
  orderedRequestsMax: 50_000,
  /**
   * Maximum number of steps, waits and invokes per task or undo until an upgrade from 0.11.0 is complete, which raises
   * the feature level to 12.
   * @reached The job waits without using an attempt, and continues after the upgrade.
   * @user
   */
  cappedStepsMax: 1_000,
  /**
   * Maximum number of sleeps, waits and invokes that a task has open at once. They stay in the masters' memory.
   * @reached The job is parked with `invalid_call`. Make the calls in batches, or use `ctx.invokeAll`.
   * @user
   */
  openWaitsMax: 10_000,
  /**
   * Maximum `retry.attempts` of a step, as for a task. Each failed try is recorded, and read by every later attempt.
   * @reached The task fails with `invalid` and is not retried.
   * @user
   */
  stepAttemptsMax: 1_000,
  /**
   * Maximum `timeout` of a step, which is about the longest delay of a timer in Node.
   * @reached The task fails with `invalid` and is not retried.
   * @user
   */
  stepTimeoutMaxMs: 24 * 86_400_000,
  /**
   * Maximum number of gaps between the task numbers that one retry reruns. The new job records them so that each task
   * keeps its step keys.
   * @reached The retry runs, but `ctx.stepKey` throws `too_large`. Retry the job with `--from-start`.
   * @user
   */
  retryGapsMax: 10_000,
  /**
   * How long a retry waits for cancelled attempts to stop, since they can record steps until then, and for the undos of related jobs.
   * @reached `stalled`; clients retry the request. A task that waits for an undo gets `conflict`, and a producer gets `stalled` after 2 s.
   */
  retryWaitMs: 8_000,
  /**
   * Maximum total size of a task's inline values, errors and events. For a value that is stored separately, only its
   * reference of about 100 bytes counts. An undo has no such limit.
   * @reached The job is parked with `too_large` before a further call begins. Each `skein job release` raises the job's limit by this size.
   * @user
   */
  stepBytesMax: 16 * mib,
  /**
   * Maximum total size of the inline values, errors and events of a task or an undo until an upgrade from 0.11.0 is
   * complete.
   * @reached The job waits without using an attempt, and continues after the upgrade.
   * @user
   */
  cappedStepBytesMax: 4 * mib,
  /**
   * The part of `stepBytesMax` in which step values of up to 16 KiB are inline. Larger values are always stored separately.
   * @reached Further values above 128 bytes are stored separately too, which makes their steps slower.
   */
  stepInlineBytesMax: 3 * mib,
  /**
   * Maximum size of a task's record of the jobs that it has enqueued, which is enough for about 15,000 jobs. A `result()`
   * between steps counts as another job, and the record counts toward `stepBytesMax`.
   * @reached Further jobs are not recorded. A retry of the task finds such a job only while it is retained, and
   * otherwise enqueues it again.
   * @user
   */
  enqueueReceiptBytesMax: 512 * kib,
  /**
   * Maximum number of calls of `enqueue` and `enqueueMany` outside steps that one attempt of a workflow records.
   * @reached A further call is still deduplicated, but a replay that changes its input creates another job.
   * @user
   */
  recordedEnqueuesMax: 10_000,
  /**
   * Number of consecutive failures for which an undo with unlimited attempts writes step records. Every attempt reads
   * those records.
   * @reached The undo is still retried. Further errors are listed only with its attempts.
   */
  undoTriesRecordedMax: 20,
  /**
   * Maximum number of unfinished jobs of a task that are taken into account when a deploy gives the task an ordered key.
   * The leader reads the inputs of the newest ones to find their keys.
   * @reached New jobs can overtake the older ones, and `skein status` warns until those have finished.
   * @user
   */
  unkeyedInputsMax: 50_000,
  /**
   * How long an undo keeps retrying a step that has no tries left. Services usually keep an idempotency key for a day.
   * @reached The undo fails with the step's error, and the alert `UndoFailed` begins.
   * @user
   */
  undoOutageMs: 20 * 60 * 60_000,
  /**
   * Maximum delay between the tries of a step during `undoOutageMs`.
   * @reached The delay stops doubling.
   */
  undoOutageBackoffMs: 5 * 60_000,
  /**
   * How long an undo may fail without finishing a step, including its backoffs.
   * @reached The alert `UndoFailing` begins, and `skein doctor` fails. The undo is still retried.
   */
  undoFailingMs: 15 * 60_000,
  /**
   * Maximum length of a step or event name, in UTF-16 code units. Masters hold the names of events and pending waits
   * in memory.
   * @reached `invalid` in a task, and `bad_request` for the sender of an event.
   * @user
   */
  stepNameCharsMax: 255,
  /**
   * Maximum duration of a `ctx.sleep` or `ctx.waitFor`. A longer one usually indicates the wrong unit.
   * @reached The task fails with `invalid` and is not retried.
   * @user
   */
  stepWaitMaxMs: 1_827 * 86_400_000,
  /**
   * How long an attempt keeps its process after an `invoke`, or after one of several waits completes. The child may
   * finish quickly, and after a race the function may continue without the other waits. An attempt also keeps its process
   * during a shorter sleep, as long as no other job waits for its permit or key.
   * @reached The task is suspended.
   */
  stepLingerMs: 5_000,
  /**
   * Number of step records from which an attempt also keeps its process while it waits for an event. A step has one
   * record, and a wait has two.
   * @reached A `ctx.waitFor` suspends the task only after `stepLingerMs`, or when another job waits for its permit or key.
   */
  stepLingerRecordsMin: 64,
  /**
   * How long an attempt keeps its process during a sleep or a wait for an event, per step record. It applies if the total
   * exceeds `stepLingerMs`. A replay takes a few microseconds per record.
   * @reached The task is suspended.
   */
  stepLingerPerRecordMs: 1,
  /**
   * Minimum number of records at which a process caches a task's step log for the task's next attempt.
   * @reached The next attempt in that process reads only the new records.
   */
  stepCacheRecordsMin: 64,
  /**
   * Maximum estimated size of all step logs that one process caches. Separately stored values have a second cache of the
   * same size.
   * @reached The oldest logs are dropped, and their next attempts read them from the leader. No further value is cached.
   */
  stepCacheBytesMax: 16 * mib,
  /**
   * How long a process caches a log that no attempt reads. A stored value is cached for up to twice as long.
   * @reached The next attempt reads it from the leader.
   */
  stepCacheMs: 60_000,
  /**
   * How long a suspended function is watched for a call that follows a foreign await. A replay also waits this long for
   * a bundle of 0.11.0 or earlier to reach a recorded call.
   * @reached The suspension becomes final, or the job is parked.
   */
  stepQuietMs: 60_000,
  /**
   * How long the leader waits for a process to confirm that a suspended function is idle.
   * @reached The task gets another attempt, which is not charged.
   */
  stepConfirmMs: 90_000,
  /**
   * Maximum number of unread events per task. They are also accepted only within the first half of `stepBytesMax`.
   * @reached `too_large`, except for an event that the task is waiting for.
   * @user
   */
  jobEventsMax: 100,
  /**
   * Maximum size of an event's value, as JSON. Like an inline input, it is journaled and stays in memory until the job
   * finishes.
   * @reached `too_large`, without a retry.
   * @user
   */
  jobEventBytesMax: 256 * kib,

  // Apps

  /**
   * Maximum number of tasks that an app can have.
   * @reached The worker does not start. A running hosted worker reports a `problem`, and keeps its other tasks.
   * @user
   */
  manifestTasksMax: 1_000,
  /**
   * Maximum size of the names and policies of an app's tasks, as JSON. A task takes about 350 bytes. Each version is
   * journaled once.
   * @reached The worker does not start. A running hosted worker reports a `problem`, and keeps its other tasks.
   * @user
   */
  manifestBytesMax: 512 * kib,
  /**
   * Timeout for running the top-level code of an app's module.
   * @reached A worker that is starting exits. A running worker stops starting tasks and retries the load.
   * @user
   */
  appLoadMs: 120_000,
  /**
   * Maximum number of apps per cluster.
   * @reached The app that has been without workers the longest is removed. If all apps have workers, the new worker
   * does not start.
   * @user
   */
  appsMax: 100,
  /**
   * Number of old versions retained per app, in addition to the current version and those that have a worker.
   * @reached The version that has been without workers the longest is removed. If it is deployed again, it is treated
   * as new.
   */
  oldAppVersionsMax: 5,
  /**
   * Number of additional versions retained in an app with hosted workers, because each has a task that no later or live
   * version has. Such a version may belong to a type of process that is only temporarily down.
   * @reached The one that has been without workers the longest is removed, and its own tasks can no longer be enqueued.
   */
  absentAppVersionsMax: 32,
  /**
   * Period after a deploy during which an input is retried if one of two live versions rejects it.
   * @reached The job fails with `bad_input`.
   * @user
   */
  newVersionMs: 15 * 60_000,
  /**
   * How long jobs with steps wait after their own version and all newer ones have lost their last worker.
   * @reached They resume on an older version, with a warning.
   */
  versionWaitMs: 60_000,
  /**
   * Maximum number of versions, or processes without a version, that a parked task remembers as having refused it.
   * @reached Those without workers are forgotten first. After that, only newer processes try the task.
   */
  refusalsMax: 8,
  /**
   * Maximum length of the message, and of the hint, that a parked job keeps in memory.
   * @reached The text is truncated. The attempt's error has all of it.
   */
  parkedCauseMax: 1_000,
  /**
   * Delay before a refused workflow runs again while the feature level is below 12. Parking requires level 12.
   * @reached The task becomes ready again.
   */
  refusalDelayMs: 300_000,
  /**
   * Delay before retrying an input that one of two live versions rejected.
   * @reached The task becomes ready again.
   */
  otherVersionDelayMs: 30_000,
} as const;
