// The cases that an oracle accepts although they fall short of a guarantee. Each quotes the manual, so that no oracle
// excuses what users are not told. An exemption's condition must be no wider than its sentence.

type Quote = readonly [page: string, sentence: string];

export const exemptions = {
  // Steps and attempts
  "cut off": [
    "steps.md",
    "A step is repeated only if it throws, is interrupted, or is cut off before it is recorded, as by a crash, a partition or a timeout.",
  ],
  "lost holder": [
    "reference/limits-and-batches.md",
    "A worker that is declared lost while it still runs, as in a partition, can exceed a limit until it notices.",
  ],
  "aborted attempt": [
    "steps.md",
    "A timeout or a crash counts against the task instead, so a step can run more often than that.",
  ],
  "cancelled attempt": [
    "child-jobs.md",
    "Without an undo or an ordered key, a cancelled task may keep running beside it for a few seconds.",
  ],
  "no step after a cancel": [
    "steps.md",
    "no step begins after a timeout or a cancellation, even in `finally`.",
  ],
  unavailable: [
    "reference/steps.md",
    "A wait can end late while the cluster has no leader, or while the task's worker is being replaced.",
  ],
  "backoff in runTask": [
    "reference/steps.md",
    "It never ends while a step is running, so `ctx.failures` can differ from a cluster's after one of two parallel steps has thrown `ctx.retryAfter`.",
  ],
  "unrecorded input": [
    "reference/steps.md",
    'A job whose task declares that field, as in `changes: { inputs: ["input.token"] }`, continues with the new value, and its log names the field.',
  ],
  "tries after the end": [
    "reference/steps.md",
    "If the function ends while a step has tries left, the job waits for them.",
  ],
  "new winner": [
    "reference/steps.md",
    "A replay that gets another winner is parked, and only a rollback lets it continue.",
  ],
  "renamed before its record": [
    "reference/steps.md",
    "a rename of a step that was cut off before its record, or of a step inside an unfinished one;",
  ],
  "undo of an assigned task": [
    "reference/undos.md",
    "A task counts as started once it is assigned to a worker, so its undo can run although its function never did.",
  ],

  // Retries, recoveries and deletions
  "started over": [
    "reference/retries.md",
    "`--from-start` and `--again` rerun all steps and children with new idempotency keys.",
  ],
  "once added since": [
    "reference/steps.md",
    "A step that ran before a deploy gave it `once` is an ordinary step of that run, so it runs again if its job starts over.",
  ],
  discarded: [
    "reference/retries.md",
    "This discards the call, its nested steps and children, and everything that followed its outcome except events.",
  ],
  forced: [
    "reference/retries.md",
    "A retry that would reverse an outcome, or may repeat an effect, is refused unless it names the job and has `--force`",
  ],
  "decided by a person": [
    "retries.md",
    "It was cancelled, marked or superseded, or its parent has handled the failure. | Nothing, because that is an outcome.",
  ],
  "caught error": [
    "reference/retries.md",
    "A retry replays the final errors, and the waits that timed out.",
  ],
  "futile retry": [
    "reference/retries.md",
    "If the job has failed with such an error, a retry warns, and a recovery skips the job.",
  ],
  "deployed since": [
    "reference/retries.md",
    "The same applies if the function has thrown an error of its own and no call would run again, unless a newer version has been deployed since.",
  ],
  "open branch": [
    "reference/retries.md",
    "It would continue a branch that was open when the function reacted to an error.",
  ],
  "unfinished compensation": [
    "reference/retries.md",
    "If the job has failed inside a `catch`, a retry finishes that block without running the calls that failed beside the caught one, and fails if it rethrows.",
  ],
  "ended before an acknowledgement": [
    "runbooks.md",
    "A job that had already failed is not listed, but may have been retried in the lost span. So its retry is refused",
  ],
  "once refused in bulk": [
    "reference/retries.md",
    "It discards a `once` step that has begun, in the job or in a child that it creates again.",
  ],
  "no longer retained": [
    "reference/retries.md",
    "A child or an earlier run that is no longer retained may have had one.",
  ],
  "retry joins the line": [
    "reference/jobs.md",
    "A job that fails permanently loses its position. Its manual retry goes to the end of the wait queue",
  ],
  "cancelled after its failure": [
    "reference/retries.md",
    "Cancelling a failed job makes bulk retries skip it and its children.",
  ],
  "left by a recovery": ["retries.md", "A recovery reports what it leaves behind:"],
  deleted: [
    "background-jobs.md",
    "`delete` cancels the job, and removes it with its children, undos, retries, steps and events. Deletion is permanent and does not run `undo`.",
  ],

  // Restores
  "lost work": [
    "reference/backups.md",
    "The ids of enqueued jobs, the events and the steps that were recorded after the backup are lost.",
  ],
  "new keys after a restore": [
    "reference/backups.md",
    "An external service can recognize the repetition only if `ctx.stepKey` is the same",
  ],
  "undone since the backup": [
    "reference/backups.md",
    "Do so as well for effects that were undone since the backup, because the service ignores their repetition.",
  ],
  "acknowledged loss": [
    "reference/backups.md",
    "Once you acknowledge a restore, work that was done since the backup runs again, unless you have marked its job.",
  ],
  "begun is incomplete": [
    "../CHANGELOG.md",
    "`begun` lists only the recorded starts that were not withdrawn, so a name's absence there proves nothing.",
  ],

  // The cluster
  "silent for a minute": [
    "guarantees.md",
    "A warning in the status | After five times the task's usual duration, but at least a minute, or after 15 minutes if the task has no history.",
  ],
  "nothing behind a stall": [
    "reference/stalled-work.md",
    "These cases cause a warning, but never the alert: - An attempt hangs, and no work waits behind it.",
  ],
  "stopped clock": [
    "reference/stalled-work.md",
    "while the work is delayed, rate-limited, asleep, in a paused queue or awaiting an event, or waits only for such work.",
  ],
  "declared timeout": [
    "reference/stalled-work.md",
    "If the task or its running step has a timeout, the alert waits that long after the last progress.",
  ],
  "output of a new task": [
    "reference/stalled-work.md",
    "For a task without a history, output postpones the alert by at most an hour.",
  ],
  overtaken: [
    "reference/stalled-work.md",
    "Work waits only because jobs with higher priorities overtake it.",
  ],
  "hang before a restart": [
    "reference/stalled-work.md",
    "A restarted master takes the median of the last day instead. A hang raises that median if most of that day's successful attempts were caught in it.",
  ],
  "new leader": ["reference/stalled-work.md", "The timer starts over at an election"],
  "last worker gone": ["runbooks.md", "Tasks are ready, but no worker accepts work."],
  "standby that can read": [
    "reference/stalled-work.md",
    "A standby that can still read the journal stays ready while the leader's commits fail.",
  ],
  "damaged journal": [
    "guarantees.md",
    "or the journal is damaged. | The master halts and reports why.",
  ],
  "archive gap": [
    "runbooks.md",
    "Once it is impossible, as when the cluster has forgotten the other masters, a second job is created.",
  ],
  "corrupt memory": [
    "guarantees.md",
    "A master whose memory is corrupt can write a wrong digest of its state, and keeps running until a digest is compared.",
  ],
  "clock set back": [
    "reference/schedules.md",
    "If it jumps back, schedules skip the times that have already come due.",
  ],
  "one copy": [
    "files-and-environments.md",
    "If there is no second location, one copy is accepted, and `skein status` reports that.",
  ],
  "lost worker": [
    "guarantees.md",
    "If a worker is wrongly declared lost, two attempts of a task can run at the same time.",
  ],
  "stop first": ["services.md", "The service is then unavailable until the new version is ready."],
  "no room for a replica": [
    "reference/services.md",
    "If a new replica fits nowhere, an old one stops early to make room. The last healthy replica does so only if its worker is draining or unresponsive.",
  ],
} as const satisfies Record<string, Quote>;

/** Returns `applies`. The name ties the condition to its sentence. */
export function exempt(_name: keyof typeof exemptions, applies: boolean): boolean {
  return applies;
}
