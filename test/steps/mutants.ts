// One hand-written bug for each rule of steps. The differential test must catch them all.

import { one, type Mutant } from "../simulator/mutants.ts";

const suspensions = "src/core/steps/suspensions.ts";
const record = "src/core/steps/record.ts";
const run = "src/worker/slots/steps/step-run.ts";
const work = "src/worker/slots/steps/step-work.ts";
const order = "src/worker/slots/steps/call-order.ts";
const patience = "src/worker/slots/steps/suspension-delay.ts";

export const stepMutants: readonly Mutant[] = [
  one(
    "a late call wakes no task",
    suspensions,
    "wakeFor(turn, { job: number, task }, kind, name)",
    "confirmed.push([number, task])",
    11,
  ),
  one(
    "a suspension needs no confirmation",
    suspensions,
    'wakeFor(turn, timer, "unconfirmed")',
    "void 0",
    83,
  ),
  one("a woken task suspends again at once", patience, "this.lateNames.length > 0 || ", "", 31),
  one(
    "a read that the signal has ended is not waited for",
    patience,
    "!latest.some(isBlind)",
    "true",
    50,
  ),
  one(
    "a task that is never confirmed is woken forever",
    patience,
    "unconfirmed >= unconfirmedMax",
    "false",
    42,
  ),
  one(
    "a replay waits for no call of its own code",
    order,
    "if (this.#isOfThisCode(call)) rivals",
    "if (false) rivals",
    1,
  ),
  one("changed code waits for no winner", order, "this.#hasWon(call, end, n)", "false", 46),
  one(
    "changed code waits for every call",
    order,
    "isSameCode(facts.code, this.#code);",
    "true;",
    15,
  ),
  one(
    "a call that changed code has passed keeps its place",
    run,
    "rivals?.passed.length",
    "false",
    3046,
  ),
  one(
    "a poll overtakes the response to a record",
    run,
    ".some(isOvertaken)",
    ".some(() => false)",
    1233,
  ),
  one(
    "an early event keeps its own place",
    "src/worker/slots/steps/step-log.ts",
    "this.#records.slice(end.n).some(isOfOldWorker)",
    "true",
    2,
  ),
  one("an abort dooms nothing", run, "this.#isAborted = true;\n    this.#condemn(error);", "", 33),
  one("a drain holds no step", run, "this.#drain = drain;", "", 2),
  one("a cancelled task records no value", record, "abortedJob(state, request) ?? ", "", 12),
  one(
    "steps share the task's failures",
    work,
    "return attempts === undefined ?",
    "return true ?",
    30,
  ),
  one(
    "a replayed error has no class",
    "src/worker/slots/steps/error-classes.ts",
    "const { classes, facts } = ancestry;",
    "const { classes, facts } = { classes: [], facts: undefined } as Ancestry;",
    4,
  ),
  one(
    "a stopped wait still accepts its event",
    record,
    '[endOf({ type: "wait", name }), recordOf("")]',
    '[recordOf("")]',
    38,
  ),
  one(
    "a retry keeps an error that failed the job",
    "src/core/steps/copy.ts",
    "outcome.includes(record) && ",
    "",
    188,
  ),
];
