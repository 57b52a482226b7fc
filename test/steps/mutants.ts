// One hand-written bug for each rule of steps. The differential test must catch them all.

import { one, type Mutant } from "../simulator/mutants.ts";

const suspensions = "src/core/steps/suspensions.ts";
const record = "src/core/steps/record.ts";
const run = "src/worker/steps/step-run.ts";
const work = "src/worker/steps/step-work.ts";
const loop = "src/worker/steps/call-loop.ts";
const replay = "src/worker/steps/replay.ts";
const history = "src/worker/steps/history.ts";
const bursts = "src/worker/steps/bursts.ts";
const patience = "src/worker/steps/suspension-delay.ts";

export const stepMutants: readonly Mutant[] = [
  one(
    "a late call wakes no task",
    suspensions,
    "wakeFor(turn, { job: number, task }, kind, name)",
    "confirmed.push([number, task])",
    14,
  ),
  one(
    "a suspension needs no confirmation",
    suspensions,
    'wakeFor(turn, timer, "unconfirmed")',
    "void 0",
    618,
  ),
  one("a woken task suspends again at once", patience, "this.lateNames.length > 0 || ", "", 6),
  one(
    "a read that the signal has ended is not waited for",
    patience,
    "!latest.some(isBlind)",
    "true",
    75,
  ),
  one(
    "a task that is never confirmed is woken forever",
    patience,
    "unconfirmed >= unconfirmedMax",
    "false",
    42,
  ),
  one(
    "an early event keeps its own place",
    "src/worker/steps/step-log.ts",
    "this.#records.slice(end.n).some(isOfOldWorker)",
    "true",
    308,
  ),
  one("a cancelled task records no value", record, "abortedJob(state, request) ?? ", "", 28),
  one(
    "steps share the task's failures",
    work,
    "return attempts === undefined ?",
    "return true ?",
    42,
  ),
  one(
    "a replayed error has no class",
    "src/worker/steps/error-classes.ts",
    "const { classes, facts } = ancestry;",
    "const { classes, facts } = { classes: [], facts: undefined } as Ancestry;",
    4,
  ),
  one(
    "a stopped wait still accepts its event",
    record,
    '[endOf({ type: "wait", name }), recordOf("")]',
    '[recordOf("")]',
    75,
  ),
  one(
    "a retry keeps an error that failed the job",
    "src/core/steps/copy.ts",
    "outcome.includes(record) && ",
    "",
    188,
  ),
  one(
    "a poll overtakes the response to a record",
    loop,
    "if (this.calls.isOvertaken(ended)) return;",
    "",
    1_858,
  ),
  one("an abort fails no call", loop, "status.abort(error);", "", 17),
  one("a drain holds no step", loop, "this.#isDraining = isDraining;", "", 2),
  // A call is made in a burst.
  one(
    "a call after a foreign await begins",
    run,
    "const late = this.#awaitedLate ?? (this.#isAfterForeignAwait ? name : undefined);",
    "const late = this.#awaitedLate;",
    8,
  ),
  one(
    "another job's outcome opens a burst",
    bursts,
    "return this.#tick === tick ? this.#burst : undefined;",
    "return this.#tick === tick || isEnding ? this.#burst : undefined;",
    56,
  ),
  one(
    "an old bundle is refused for its reads",
    run,
    "!allowsForeignAwaits && !bursts.current",
    "!bursts.current",
    6,
  ),
  one(
    "an outcome overtakes an unrecorded call",
    "src/worker/steps/call-loop.ts",
    "if (this.#unrecorded.isPending) return this.#advanceUnrecorded();",
    "if (this.#unrecorded.advance()) return;",
    12,
  ),
  // A replay accounts for its history.
  one(
    "a new call begins during a replay",
    loop,
    "this.replay.isPending && !call.parent && !call.isInserted",
    "false",
    6,
  ),
  one(
    "a function may return with its history unaccounted for",
    replay,
    "(!end && calls.waiting.size === 0)",
    "end || calls.waiting.size === 0",
    574,
  ),
  one("a call is passed beside a new one", history, "isIdle && fresh.length === 0", "isIdle", 38),
  one(
    "a call that has decided a race is passed by a later outcome",
    history,
    "call.followers > 0 ? -1 :",
    "false ? -1 :",
    633,
  ),
  one(
    "a replay does not wait for an old bundle's reads",
    replay,
    "if (!this.#mayBeReading) return undefined;",
    "return undefined;",
    6,
  ),
  one("a declared addition is ignored", replay, "return isDeclared || ", "return ", 10),
  one(
    "a declared removal is ignored",
    replay,
    "return isListed(removed, name) || isListed(removed, current);",
    "return false;",
    7,
  ),
  one(
    "a renamed step gets a new key",
    run,
    "return this.#loop.replay.renames.recordedName(step);",
    "return step;",
    190,
  ),
  one(
    "a retry forgets the place of an unfinished invoke",
    history,
    'call?.code && !call.submit ? "child" : undefined',
    "undefined",
    348,
  ),
  one(
    "a refusal fails the job",
    "src/core/jobs/report.ts",
    'job.stopping ? "final" : "park"',
    '"final"',
    7,
  ),
];
