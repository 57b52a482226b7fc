// Reports a batch's actual cost to the leader, and when its call was sent (S19). Other tasks report these through their
// steps, which a batch does not have.

import { correctionOf, taskUsesOf } from "../../../options/limit-uses.ts";
import { SkeinError } from "../../../protocol/errors.ts";
import type { LimitAsk } from "../../../protocol/model/call-limits.ts";
import { nodeTimers } from "../../steps/step-port.ts";
import { skeinOf, type AttemptHost, type RunnerAttempt } from "./slot-attempt.ts";
import type { TaskDefinition } from "./slot-scope.ts";

/** The outcomes of a batch must not wait out an outage, in which it could time out. */
const notifyMs = 2_000;

/** `ctx.setCost` */
export function setCostOf(host: AttemptHost, head: RunnerAttempt, task: TaskDefinition) {
  return (given: unknown, actual: unknown): void => {
    const { limit, cost } = correctionOf(given, actual);
    if (!taskUsesOf(task.policy?.uses ?? []).some((use) => use.limit.name === limit)) {
      const message = `ctx.setCost was called for limit ${limit}, which task ${task.name} does not use.`;
      throw new SkeinError("invalid", message, { hint: "Add the limit to the task's uses." });
    }
    notifyLimits(host, head, { type: "limit", name: "", action: "cost", limit, cost });
  };
}

/** If the message is lost, the batch keeps its estimate until its attempts are over. */
export function notifyLimits(host: AttemptHost, head: RunnerAttempt, ask: LimitAsk): void {
  const { batch } = head;
  if (!batch || !host.isRunning(head)) return;
  const port = skeinOf(host, head).stepPort();
  const send = () => port.exchange({ after: Number.MAX_SAFE_INTEGER, version: 2, add: [ask] });
  batch.notifying = Promise.resolve(batch.notifying)
    .then(send)
    .catch(() => {});
}

export function untilNotified(notifying: Promise<unknown>): Promise<void> {
  return new Promise((resolve) => {
    const cancel = nodeTimers.after(notifyMs, resolve);
    void notifying.then(() => resolve(cancel()));
  });
}
