// Gives a new job the tenant and the concurrency key that its task takes from the input, and checks that later
// inputs agree (K18). A retry already has the keys of the job that it repeats.

import { keyFieldsOf, keysOfParts, variousKeys } from "../../protocol/apps/input-keys.ts";
import type { JobSpec } from "../../protocol/model.ts";
import { refuse, type Answer, type Refusal } from "../refusal.ts";
import type { JobSettings } from "../state.ts";

type Parts = Parameters<typeof keysOfParts>[1];

/** `open` says that more inputs may follow. */
export function withInputKeys(
  spec: JobSpec,
  parts: Parts,
  open: boolean,
): Answer<{ spec: JobSpec }> {
  if (!spec.keysFrom || spec.retryOf !== null) return { ok: true, spec };
  const [field] = keyFieldsOf(spec.keysFrom);
  if (field === undefined) return { ok: true, spec };
  if (spec.keysFrom.key && !spec.concurrency) {
    const hint = "Add `concurrency` with the key's limit.";
    return refuse("invalid", "keysFrom.key requires `concurrency`.", { hint });
  }
  if (open && parts.length === 0) {
    const message = `Task ${spec.task} takes a key from the field ${JSON.stringify(field)} of its input, but this open job has no input yet.`;
    return refuse("invalid", message, { hint: "Submit the job with its first input." });
  }
  const keys = keysOfParts(spec, parts);
  if ("message" in keys) return refuse("invalid", keys.message, { hint: keys.hint });
  const { tenant, key } = keys;
  const batchKey = open && spec.keysFrom.batch ? variousKeys : keys.batch;
  // A job without inputs needs no key.
  const concurrency = spec.concurrency && key !== undefined ? { ...spec.concurrency, key } : null;
  const own = [tenant !== undefined && { tenant }, spec.keysFrom.key && { concurrency }] as const;
  return {
    ok: true,
    spec: Object.assign({}, spec, ...own, batchKey !== undefined && { batchKey }),
  };
}

export function checkLaterInputs(spec: JobSettings, parts: Parts): Refusal | undefined {
  if (!spec.keysFrom || spec.retryOf !== null) return undefined;
  const keys = keysOfParts(spec, parts, {
    tenant: spec.tenant,
    key: spec.concurrency?.key,
    batch: spec.batchKey,
  });
  return "message" in keys ? refuse("invalid", keys.message, { hint: keys.hint }) : undefined;
}
