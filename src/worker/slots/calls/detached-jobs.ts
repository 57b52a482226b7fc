// Makes a repeated `detached` submit return its earlier job (F3). That job is not a child, so the leader cannot match it.
// The submit carries a key instead, which the leader adds to the task's receipts in the commit that creates the job.

import { SkeinError } from "../../../protocol/errors.ts";
import { encodeValue } from "../../../values/encode.ts";
import { referenceMark } from "../../../values/inspect.ts";
import { isEager } from "../../steps/invoke-inputs.ts";
import { digestOf } from "./call-keys.ts";
import type { ChildCall, ChildIdentity } from "./child-names.ts";
import { callingTask, load, retainedJob, type Skein } from "./slot-sdk.ts";
import { TaskProducer } from "./task-producer.ts";

/** `submit` resolves to a handle. */
type SubmitOnce = (skein: Skein, submit: (receipt?: string) => unknown) => Promise<unknown>;

/** Call this when the task makes the call. Returns undefined unless it creates a detached job. */
export function onceIfDetached(call: ChildCall, identity: ChildIdentity): SubmitOnce | undefined {
  const { detached, unique, after, key, onJob } = Object(call.options);
  const producer = detached && !call.isAwaited ? callingTask() : undefined;
  if (!(producer instanceof TaskProducer)) return undefined;
  const dependencies = [after ?? []].flat().map((job) => Object(job).id ?? job);
  const exactInput = exactInputOf(call);
  const once = producer.detachedJob(
    JSON.stringify([identity.text, unique, dependencies]),
    exactInput,
  );
  return async (skein, submit) => {
    let handle: unknown;
    const id = await once({
      submit: async (receipt): Promise<string> => Object((handle = await submit(receipt))).id,
      async mayReuse(job) {
        const view = await retainedJob(skein.client, job);
        const isWhole = !view?.open && !view?.incomplete;
        if (isWhole && view?.state === "cancelled") return false;
        if (isWhole && exactInput !== undefined) return true;
        // With a key, the leader compares the inputs.
        if (key !== undefined) return false;
        throw unknownInputs(job, isWhole);
      },
    });
    if (handle) return handle;
    const { JobHandle, TaskHandle } = await load.attemptClient();
    const found = new (call.isMany ? JobHandle : TaskHandle)(skein.client, id);
    onJob?.(found);
    return found;
  };
}

/**
 * A child's identity ignores parts of its input, such as the contents of a directory. Here nothing else verifies a match,
 * and a false one would skip a job. Returns undefined if the input is not known before it is sent.
 */
function exactInputOf({ input, isMany }: ChildCall): string | undefined {
  const inputs = isMany && !(referenceMark in Object(input)) ? input : [input];
  if (!isEager(inputs)) return undefined;
  const references: unknown[] = [];
  const options = { onReference: (job: string, task?: number) => references.push([job, task]) };
  try {
    const digests = Array.from(inputs, (one) => digestOf(encodeValue(one ?? null, options)));
    return digestOf(JSON.stringify([digests, references]));
  } catch {
    // It has a promise, or the submit reports it as invalid.
    return undefined;
  }
}

/** A new job could repeat work, and the earlier one could lack some. The error is final, because a retry would repeat it. */
function unknownInputs(job: string, isWhole: boolean): SkeinError {
  const why = isWhole
    ? "Inputs from an iterator or a promise cannot be compared with those of that job."
    : "That job has not received all of its inputs, and may have run some.";
  const message = `An earlier try of this task has already submitted this detached job, as ${job}. ${why}`;
  const hint =
    "Submit it with a key, so that the cluster compares the inputs, or as a child. To submit everything again, retry this job with --from-start.";
  return Object.assign(new SkeinError("conflict", message, { hint }), { final: true });
}
