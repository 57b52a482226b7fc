// Asks the leader whether the submits of a replay have got the children that they meant, and describes those that have not (F16).

import { clearTimeout, setTimeout } from "node:timers";
import { makeAsk } from "../../client/ask.ts";
import { Caller } from "../../client/calls.ts";
import { stepCalls } from "../../client/job-calls.ts";
import type { ChildMismatch, ReplayEnd } from "../../protocol/model/steps.ts";
import { routeOf, type AttemptAccess } from "./slot-transport.ts";

/** The attempt's outcome waits for the response, so this does not wait out an outage. */
const reviewMs = 2_000;

/** It has its own caller, because the attempt's other calls have ended. */
export async function reviewChildren(access: AttemptAccess, review: ReplayEnd): Promise<string[]> {
  const late = new AbortController();
  const timer = setTimeout(() => late.abort(), reviewMs);
  const caller = new Caller({ ...routeOf(access), token: access.token, lifetime: late.signal });
  const { mismatches = [] } = await stepCalls(makeAsk(caller))
    .attemptSteps({ after: 0, review }, {})
    .finally(() => clearTimeout(timer));
  return mismatches.map(describe);
}

function describe({ kind, earlier, later, task, step }: ChildMismatch): string {
  const replay = step === undefined ? "A replay" : `A replay of the step ${JSON.stringify(step)}`;
  const child = task === undefined ? "child" : `${JSON.stringify(task)} child`;
  return kind === "replaced"
    ? `${replay} created the ${child} ${later} and did not claim the earlier child ${earlier}, so their work may have run twice, including steps with \`once\`. A child of ctx.skein is found by its input and options. Compute them in a step, or use ctx.invoke.`
    : `${replay} claimed the ${child} ${earlier} from before its last checkpoint, and another iteration has submitted the equal child ${later}. An iteration may therefore have received an earlier one's result. Put the iteration into the child's input.`;
}
