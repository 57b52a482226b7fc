// Hand-written bugs in the rules for the jobs of an app. Each lets one kind of message do harm when it comes late or
// twice, or when a master is killed in between. See ../mutants.ts.

import { one, type Mutant } from "../mutants.ts";

const ignoredRetry = {
  file: "src/master/api/jobs/retry-named.ts",
  find: "if (retriedBy === undefined) return",
  replace: "if (true) return",
};

export const appMutants: readonly Mutant[] = [
  one(
    "deploy: a job with steps resumes on an older version",
    "src/core/apps/pins.ts",
    "if (rank <= (job.versionRank ?? 0)) return;",
    "if (true) return;",
    6_000_035,
  ),
  one(
    "limit: a step is granted a limit that has no room",
    "src/core/call-limits/asks.ts",
    "if (charges.some(mustWait))",
    "if (false)",
    6_100_001,
  ),
  one(
    "retry: it returns to the same worker without waiting for another",
    "src/core/retries/avoidance.ts",
    "retry.readyTime + limits.retryElsewhereMs",
    "retry.readyTime",
    6_000_002,
  ),
  one(
    "enqueue: an id whose job has retired is taken for new",
    "src/master/api/named/enqueue.ts",
    ": master.archive.mayHave(one)",
    ": false",
    6_000_002,
  ),
  one(
    "retry: one that comes twice is refused instead of getting the first",
    ignoredRetry.file,
    ignoredRetry.find,
    ignoredRetry.replace,
    6_500_008,
  ),
  {
    // Either check alone prevents a second job. The verdict's is for the retries that 0.11.0 has left without a mark.
    name: "retry: one that comes twice makes a second job",
    patches: [
      ignoredRetry,
      {
        file: "src/master/lineage/verdict.ts",
        find: "if (!retry) return undefined;",
        replace: "if (true) return undefined;",
      },
    ],
    seed: 6_500_001,
  },
  one(
    "retry: the new job lacks the steps and events of the old one",
    "src/core/jobs/create.ts",
    "if (!input.steps) return;",
    "if (true) return;",
    6_000_002,
  ),
  one(
    "retry: the new job has other keys than the old one",
    "src/core/steps/origin.ts",
    "seed: job.spec.origin?.seed ?? job.id,",
    "seed: `${job.id}+`,",
    6_000_003,
  ),
  one(
    "event: one that comes after its timeout is accepted",
    "src/core/steps/events.ts",
    "steps.missed.includes(name) || ",
    "",
    6_000_002,
  ),
  one(
    "step: a request that comes twice is recorded twice",
    "src/core/steps/record.ts",
    "steps.attempt === attempt && steps.request >= request.request",
    "false",
    6_000_002,
  ),
  one(
    "wait: a master that starts from a snapshot forgets the deadline",
    "src/core/arm-timers.ts",
    "armSteps(state, job);",
    "",
    6_000_005,
  ),
  one(
    "suspension: a wait that ended while it was under way wakes nobody",
    "src/core/steps/suspensions.ts",
    " || steps.lastEnd > (suspension?.seen ?? 0)",
    "",
    6_000_002,
  ),
  one(
    "retryAfter: the pause of a key ends at once",
    "src/core/rates/key-pauses.ts",
    "until: time + ms, by",
    "until: time, by",
    6_000_003,
  ),
  one(
    "change: one that comes twice is made twice",
    "src/core/ids/change.ts",
    "  if (known) return known;\n",
    "",
    6_000_001,
  ),
  one(
    "hook: an occurrence stays noted after its job is made",
    "src/core/hooks/fire.ts",
    "isWebhook ? hook.waiting.length : jobs.length",
    "hook.jobs === 0 ? 0 : jobs.length",
    6_000_005,
  ),
  one(
    "delete: an enqueue gets the deleted job that the archive still has",
    "src/master/api/named/find.ts",
    " || deleting.has(row.number)",
    "",
    6_000_015,
  ),
  one(
    "delete: a deleted job that retires frees the id of a newer job",
    "src/core/ids/caller-ids.ts",
    "callerIds.delete(key, job.number);",
    "callerIds.delete(key, (job.retriedBy === undefined && callerIds.get(key)) || job.number);",
    6_000_002,
  ),
  {
    // The producer sends the job's own id. Here its request keeps the caller's id, and each copy goes by that.
    name: "delete: one that comes late takes the newer job with the same id",
    patches: [
      {
        file: "src/master/api/deletion/delete-job.ts",
        find: "import { findOwnJob }",
        replace: `import { findAll } from "../named/find.ts";
          import { findOwnJob }`,
      },
      {
        file: "src/master/api/deletion/delete-job.ts",
        find: "deleteJob(context, await findOwnJob(context, call),",
        replace: `deleteJob(context, await (async () => {
          call.first ??= await storedJob(context, await findOwnJob(context, call));
          const [holder] = await findAll(context.master, [{ task: call.first.task, id: call.first.callerId }]);
          return holder?.number ?? findOwnJob(context, call);
        })(),`,
      },
    ],
    seed: 6_000_005,
  },
  one(
    "reuseId: a resend after the job's end creates a second job",
    "src/master/api/named/enqueue.ts",
    "callKey !== job.callKey",
    "true",
    6_400_001,
  ),
  one(
    "reuseId: the earlier job gets its id back when the new one is deleted",
    "src/master/deciding/feed.ts",
    '    case "idReused":\n',
    "",
    6_400_013,
  ),
  one(
    "undo: it starts before the attempt is released",
    "src/core/undos/due.ts",
    " || isTerminating(job.tasks, task)) return;",
    ") return;",
    6_500_001,
  ),
  one(
    "undo: it does not wait for the undos of children",
    "src/core/undos/status.ts",
    "return hasPendingUndo(job) ||",
    "return",
    6_500_014,
  ),
  one(
    "undo: a task that never started gets one",
    "src/core/undos/due.ts",
    "attemptOf(job.tasks, task) > unstarted ||",
    "true ||",
    6_500_002,
  ),
  one("undo: a deletion runs one", "src/core/undos/status.ts", " && !waivesUndos", "", 6_500_001),
  one(
    "undo: a task that is cancelled while suspended gets none",
    "src/core/tasks.ts",
    "end.state !== taskState.succeeded && markUndoDue",
    "end.state !== taskState.succeeded && before === taskState.assigned && markUndoDue",
    6_500_001,
  ),
  one(
    "undo: its task is retried before it has succeeded",
    "src/core/undos/retries.ts",
    "if (!undo) continue;",
    "continue;",
    6_500_002,
  ),
  one(
    "ordered key: it is released when its job ends",
    "src/core/settling/ordered-keys.ts",
    "const belongs = !isSettled(state, job);",
    'const belongs = job.ended === "";',
    6_600_001,
  ),
  one(
    "message: an id whose jobs have retired is taken for new",
    "src/master/api/named/messages.ts",
    ".some((job) => archive.mayHave(job))",
    ".some(() => false)",
    6_300_004,
  ),
  one(
    "message: a subscriber whose key is missing gets no job",
    "src/core/topics/publish.ts",
    "if (answer.ok) return answer.job;",
    "if (true) return answer.ok ? answer.job : 0;",
    6_300_005,
  ),
  one(
    "successor: it does not wait for an undo",
    "src/core/settling/successors.ts",
    "return isSuccessor ? undoingIn(state, upstream) : undefined;",
    "return undefined;",
    6_600_007,
  ),
];
