// Makes a command's repeated `skein enqueue` return its earlier job (I24). As in a function, a job without an id gets the
// key of its call as the id, and one with --reuse-id gets it as the call key.

import { hash } from "node:crypto";
import type { Client } from "../../client/index.ts";
import type { Enqueued, JobToEnqueue, NamedJobOptions } from "../../client/named/types.ts";
import { SkeinError } from "../../protocol/errors.ts";
import { receiptKeyChars, receiptsName } from "../../protocol/model/steps.ts";
import { findReceipt, ownTask, withCallKey } from "../../sdk/submit/command-calls.ts";
import { fitsStack } from "../../text/exact-json.ts";
import { canonicalText } from "../../values/same-value.ts";
import { namedInput } from "../../values/sent-value.ts";

/** The same length as a random id. */
const idChars = 32;
const seedKey = "seed".padEnd(receiptKeyChars, "-");

/** `attempt` is a client with the task token, if the command has one. */
export async function enqueueOnce(
  job: JobToEnqueue,
  attempt: Client | undefined,
  signal: AbortSignal,
  send: (identifying: NamedJobOptions) => Promise<Enqueued>,
): Promise<Enqueued> {
  if (job.id !== undefined && !job.reuseId) return send({});
  const seed = await seedOf(attempt, signal);
  const sendAs = (key: string) => {
    if (job.reuseId) return send({ callKey: key });
    // The time may differ in a repeat. A master of 0.11.0 rejects `keepFirst`, but reports no conflict either.
    return send({ id: key }).catch((error: unknown) => {
      if (!(error instanceof SkeinError && error.code === "conflict")) throw error;
      return send({ id: key, keepFirst: true });
    });
  };
  return withCallKey(`enqueue ${identityOf(job)}`, "--id", async (ofCall) => {
    // The script may have cancelled the earlier job in order to enqueue it again, so a cancelled job is replaced.
    for (let replaced = 0; ; replaced++) {
      const answer = await sendAs(
        hash("sha256", `${seed}/${ofCall}+${replaced}`).slice(0, idChars),
      );
      if (answer.created || answer.skipped || answer.state !== "cancelled") return answer;
    }
  });
}

/** Only the options that say whose work a job is identify it. The others, such as its time, may vary between attempts. */
function identityOf({ task, input, id, tenant, queue, unique, concurrency }: JobToEnqueue): string {
  const { json } = namedInput(input, "The input");
  const owner = JSON.stringify([task, id, tenant, queue, unique, concurrency?.key]);
  return owner + (fitsStack(json) ? canonicalText(JSON.parse(json)) : json);
}

/** The task that has first run the command. A manual retry is another job, but begins with a copy of the receipts. */
async function seedOf(attempt: Client | undefined, signal: AbortSignal): Promise<string> {
  const own = ownTask();
  if (!attempt) return own;
  const recorded = await findReceipt(attempt, seedKey, signal);
  if (recorded !== undefined) return recorded;
  // Concurrent calls send the same request, and the leader takes it for a repeat.
  const add = [{ type: "began", name: receiptsName, value: `${seedKey}${own}\n` } as const];
  const after = Number.MAX_SAFE_INTEGER;
  await attempt.attemptSteps({ after, version: 2, request: 1, add }, { signal });
  return own;
}
