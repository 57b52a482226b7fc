// Sends the requests of an attempt's steps. Most attempts with steps need no other call, so this loads neither the
// SDK nor the whole client.

import { makeAsk, type Answer } from "../../client/ask.ts";
import { Caller } from "../../client/calls.ts";
import { stepCalls, type AttemptStepsBody } from "../../client/job-calls.ts";
import { SkeinError } from "../../protocol/errors.ts";
import { lacksRoute } from "../../protocol/old-messages.ts";
import { callerOptionsOf, type AttemptAccess } from "./slot-transport.ts";

export type StepLink = (body: AttemptStepsBody) => Promise<Answer<"attemptSteps">>;

export async function openStepLink(access: AttemptAccess): Promise<StepLink> {
  const caller = new Caller({ ...(await callerOptionsOf(access)), lifetime: access.over });
  const calls = stepCalls(makeAsk(caller));
  const send: StepLink = (body) => calls.attemptSteps(body, {}).catch(explainOlder);
  return async (body) => {
    if (!body.wait) return send(body);
    const { pollOnSeat } = await import("./seats.ts");
    return pollOnSeat((mayWait) => send(mayWait ? body : { ...body, wait: 0 }), access.over);
  };
}

function explainOlder(error: unknown): never {
  if (!lacksRoute(error)) throw error;
  const message = "The leader is older than 0.7.0, so it knows no steps.";
  throw new SkeinError("not_yet", message, { hint: "Upgrade all masters.", cause: error });
}
