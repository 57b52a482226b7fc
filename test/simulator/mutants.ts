// Hand-written bugs: small changes to the product's source that the simulator must catch. A mutant whose text
// is no longer found fails its test and must be updated.

export interface Patch {
  /** The path from the repository's root. */
  readonly file: string;
  readonly find: string;
  readonly replace: string;
}

export interface Mutant {
  readonly name: string;
  readonly patches: readonly Patch[];
  /**
   * A seed that catches the mutant. Give a new mutant the first seed of its workload, and then run
   * `npm run mutants -- --record NAME`.
   */
  readonly seed: number;
  /** Among the combinations, its seed is one of `sim:channel`. */
  readonly isOfChannel?: true;
}

export const one = (
  name: string,
  file: string,
  find: string,
  replace: string,
  seed: number,
): Mutant => ({
  name,
  patches: [{ file, find, replace }],
  seed,
});

export const mutants: readonly Mutant[] = [
  one(
    "answers are given before the batch is durable",
    "src/master/deciding/loop/leader-turns.ts",
    "    this.#appender.send(batch, {",
    "    for (const answer of answers.splice(0)) answer();\n    this.#appender.send(batch, {",
    5,
  ),
  one(
    "a batch that is not found after a lost answer is called refused",
    "src/master/deciding/loop/appender.ts",
    "found instanceof Error || found === undefined) this.#again(flight, found);",
    'found === undefined) this.#end(() => events.refused("no_space", "lost"));\n      else if (found instanceof Error) this.#again(flight, found);',
    4,
  ),
  one(
    "a new incarnation of a worker does not end the old one's attempts",
    "src/core/workers/register.ts",
    "if (!isAway(known)) {",
    'if (known.state === "suspect") {',
    17,
  ),
  one(
    "amounts of a cancelled attempt are never given back",
    "src/core/jobs/report.ts",
    'if (isTerminatingAttempt(job, task, attempt, worker.number)) return "release";',
    'if (isTerminatingAttempt(job, task, attempt, worker.number)) return "nothing";',
    1,
  ),
  one(
    "an old attempt is taken for the current one",
    "src/core/tasks.ts",
    "    stateOf(job.tasks, task) === taskState.assigned &&\n    attemptOf(job.tasks, task) === attempt &&",
    "    stateOf(job.tasks, task) === taskState.assigned &&\n    attempt > 0 &&",
    22,
  ),
  one(
    "a registration is answered with new attempt numbers",
    "src/core/workers/reconcile.ts",
    "const attempt = run.attempt[task] ?? 0;",
    "const attempt = (run.attempt[task] ?? 0) + 1;",
    2,
  ),
  one(
    "keys are not in the snapshot",
    "src/core/snapshot.ts",
    '  fill(state.userKeys, loose["userKeys"]);\n',
    "",
    1,
  ),
  one(
    "a key is not remembered",
    "src/core/jobs/new-job.ts",
    "if (entry.key !== null) rememberKey(state, entry.key, job.number);",
    "",
    2,
  ),
  one(
    "retries are counted by attempts, lost ones included",
    "src/core/jobs/report.ts",
    "return (job.tasks.run?.failures[task] ?? 0) + 1 < policyOf(turn.state, job.spec).retry.attempts;",
    "return attemptOf(job.tasks, task) < job.spec.retry.attempts;",
    8,
  ),
  one(
    "back-off timers are not armed again after a snapshot",
    "src/core/arm-timers.ts",
    "  armTasks(state, job);\n",
    "",
    21,
  ),
  one(
    "delays are not armed again after a snapshot",
    "src/core/arm-timers.ts",
    "  if (job.wakeTime > state.time || mayWake)\n",
    "  if (job.wakeTime < 0)\n",
    2,
  ),
  one(
    "back-off is reckoned by the wall clock",
    "src/core/jobs/report.ts",
    "turn.time + (item.afterMs ?? delay)",
    "(reason.charged ? turn.wall % 10_000_000 : turn.time) + delay",
    1,
  ),
  one(
    "a lost worker's tasks keep its number",
    "src/core/tasks.ts",
    "  run.worker[task] = 0;\n",
    "",
    1,
  ),
  one(
    "an older success wins although the task is fenced",
    "src/core/jobs/report.ts",
    "job.spec.fenced || job.flow",
    "job.flow",
    71,
  ),
  {
    name: "heartbeats expire while the master stands still",
    seed: 3,
    patches: [
      {
        file: "src/master/workers/liveness.ts",
        find: "if (stall > tickMs) for (const watch of this.#watches.values()) watch.heardAt += stall;",
        replace: "",
      },
    ],
  },
  one(
    "a paused queue goes on",
    "src/core/placement/filters.ts",
    "  if (queue.paused) return 0;\n",
    "",
    6,
  ),
  one(
    "a concurrency key's limit is each placement's own",
    "src/core/placement/filters.ts",
    "roomUnderKey(state, job, use)",
    "use.limit",
    27,
  ),
  one(
    "a job starts although the one it waits for failed",
    "src/core/jobs/stop.ts",
    '    else if (upstream.ended !== "succeeded" && needsSuccess(job, upstream, "all")) return "failed";\n',
    "",
    9,
  ),
  one(
    "only the first slice of a cancelled job ends",
    "src/core/timeouts.ts",
    "    if (job) sweepSlice(turn, job);\n",
    "    if (job) turn.state.sweeping.delete(number);\n",
    5,
  ),
  one(
    "a worker takes an attempt that it knows",
    "src/worker/agent/known-attempts.ts",
    "    if ((word.bits & bitOf(task)) !== 0) return false;\n",
    "",
    7,
  ),
  one(
    "a lane takes the attempts of jobs that its slot cannot serve",
    "src/worker/agent/orders.ts",
    "      if (job.slotKey !== slotKey) break;\n",
    "",
    500_002,
  ),
  one(
    "a cancel hits the attempts of another job on the lane",
    "src/worker/agent/lane.ts",
    "job.number !== range.job || ",
    "",
    500_001,
  ),
  one(
    "a worker forgets one report too many",
    "src/worker/reports/reports.ts",
    "if (kept.report.n > n) break;",
    "if (kept.report.n > n + 1) break;",
    8,
  ),
  one(
    "cancel orders are not told to the worker",
    "src/core/jobs/stop.ts",
    "    if (before === taskState.assigned) {\n      effects.push({",
    "    if (before > taskState.assigned) {\n      effects.push({",
    11,
  ),
  one(
    "a worker that returns is not asked what it lacks",
    "src/master/workers/verdict.ts",
    "    ...orderMessages(state, worker, resend, secrets),\n",
    "    ...orderMessages(state, worker, resend.slice(1), secrets),\n",
    5,
  ),
  one(
    "attempts that should have ended go on after a registration",
    "src/core/workers/reconcile.ts",
    "else kill.push({ job: range.job, first: task, count: 1, attempt: range.attempt });",
    "",
    25,
  ),
  {
    name: "what comes behind a registration is dropped",
    seed: 3,
    patches: [
      {
        file: "src/master/workers/sessions.ts",
        find: '      if (session.phase === "registering") session.early.push(message);\n',
        replace: "",
      },
      {
        file: "src/core/jobs/report.ts",
        find: "if (request.n > worker.reports + 1) {",
        replace: "if (request.n < 0) {",
      },
    ],
  },
  one(
    "a journal takes for its own what another one, put back from a copy, has told a worker",
    "src/core/masters/elections.ts",
    "  if (position.index > index || position.term > state.term) return false;\n",
    "  if (position.index > 0) return true;\n",
    22,
  ),
];
