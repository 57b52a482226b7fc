// Makes a repeated `detached` submit return its earlier job (F3). That job is not a child, so the leader cannot match it.
// Its id is kept among the task's receipts instead.

import { SkeinError } from "../../../protocol/errors.ts";
import { encodeValue } from "../../../values/encode.ts";
import { hashInputs } from "../../steps/invoke-inputs.ts";
import { digestOf } from "./call-keys.ts";
import type { ChildCall, ChildIdentity } from "./child-names.ts";
import { callingTask, load, type Skein } from "./slot-sdk.ts";
import { TaskProducer } from "./task-producer.ts";

type Submit = (skein: Skein) => unknown;

/** Call this when the task makes the call. `submit` resolves to a handle. Any other call is returned unchanged. */
export function onceIfDetached(call: ChildCall, identity: ChildIdentity, submit: Submit): Submit {
  const { detached, unique, after, onJob } = Object(call.options);
  const producer = detached && !call.isAwaited ? callingTask() : undefined;
  if (!(producer instanceof TaskProducer)) return submit;
  const dependencies = [after ?? []].flat().map((job) => Object(job).id ?? job);
  const text = JSON.stringify([identity.text, unique, dependencies]);
  const once = producer.detachedJob(text, exactInputOf(call));
  return async (skein) => {
    let handle: unknown;
    const id = await once({
      submit: async (): Promise<string> => Object((handle = await submit(skein))).id,
      isCancelled: (job) => isCancelled(skein, job),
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
function exactInputOf(call: ChildCall): string | undefined {
  if (hashInputs(call, encodeValue) === undefined) return undefined;
  // `hashInputs` has iterated over them.
  const inputs = call.isMany ? (call.input as Iterable<unknown>) : [call.input];
  try {
    return digestOf(Array.from(inputs, (one) => digestOf(encodeValue(one ?? null))).join());
  } catch {
    // The submit reports an invalid input.
    return undefined;
  }
}

async function isCancelled({ client }: Skein, job: string): Promise<boolean> {
  try {
    return (await client.job(job)).state === "cancelled";
  } catch (error) {
    if (error instanceof SkeinError && error.code === "not_found") return false;
    throw error;
  }
}
