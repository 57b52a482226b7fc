// Hand-written bugs in the options of steps and tasks, and in retries, undos and losses. The oracle of the combinations must catch them all.

import { one, type Mutant } from "../simulator/mutants.ts";

const work = "src/worker/steps/step-work.ts";
const verdict = "src/master/lineage/verdict.ts";
const losses = "src/core/lost-commits/exposure.ts";
const channel = "src/client/named/channel.ts";

export const combinationMutants: readonly Mutant[] = [
  {
    name: "channel: a message is resent before those that are ahead of it",
    patches: [
      {
        file: channel,
        find: "if (entry !== this.#open[0])",
        replace: "order.after = undefined; if (false)",
      },
    ],
    isOfChannel: true,
    seed: 3,
  },
  {
    name: "channel: a resend has another idempotency key",
    patches: [{ file: "src/client/named/enqueues.ts", find: "keptKey(part[0]) ?? ", replace: "" }],
    isOfChannel: true,
    seed: 3,
  },
  one("once: the start is not recorded", work, "await this.#recordStart(call);", "void 0;", 106),
  one(
    "once: a retry repeats the step without force",
    "src/master/retries/checks.ts",
    "[...risksOfPlan(plan), ...ofChildren,",
    "[...ofChildren,",
    20,
  ),
  one(
    "once: an undo is not told that the step has begun",
    "src/worker/slots/child/old-bundles.ts",
    "begun: begunIn(records)",
    "begun: []",
    104,
  ),
  {
    name: "a try that has timed out is not waited for",
    patches: [
      {
        file: "src/worker/steps/step-try.ts",
        find: "this.#host.overdueMs ?? limits.killGraceMs",
        replace: "1",
      },
      { file: work, find: "this.#overdue.add(late);", replace: "" },
    ],
    seed: 107,
  },
  one(
    "a retry of a child ignores that its parent has handled the failure",
    verdict,
    "riskOfOtherRun(lineage) ?? riskOfParent(lineage, askedBy),",
    "riskOfOtherRun(lineage),",
    970_799,
  ),
  one("a retry ignores a cancel or a mark", verdict, "riskOfDecision(lineage, action),", "", 2),
  one(
    "a restart creates a cancelled or marked child again",
    "src/master/retries/repeats.ts",
    "this.#decided.size > 0",
    "false",
    34,
  ),
  one(
    "a bulk retry resumes a job that can only replay its error",
    "src/master/retries/replays.ts",
    "isOfChild === true || replayed?.isCause === true",
    "false",
    22,
  ),
  one(
    "a bulk cancel stops an undo",
    "src/master/api/jobs/bulk.ts",
    "const rest = await withoutUndos(context, open);",
    "const rest = open;",
    15,
  ),
  one(
    "an undo gives up with its step",
    "src/worker/steps/undo-outages.ts",
    "if (!isDue(step)) return false;",
    "return false;",
    13,
  ),
  one(
    "a loss holds back no earlier job",
    losses,
    "return !job.spec.serves && isOpenFor(loss, job.spec.queue);",
    "return false;",
    20,
  ),
  one(
    "once: a new job begins the step before the loss is acknowledged",
    losses,
    "return losses.known.find((loss) => isOpenFor(loss, queue));",
    "return undefined;",
    200,
  ),
  one(
    "a list of delays has only its first",
    "src/protocol/model/backoff.ts",
    "backoffListMs: list };",
    "backoffListMs: list.slice(0, 1) };",
    18,
  ),
  one(
    "each enqueue restarts the longest wait of a debounce",
    "src/core/flows/debounce.ts",
    "replaced ? seriesMs(now, replaced) : 0",
    "0",
    107,
  ),
];
