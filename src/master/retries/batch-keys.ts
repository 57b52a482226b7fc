// Finds the inputs whose effect a retry may repeat under a new key (R14). A retry joins another batch, so a provider that
// deduplicates by the batch's key cannot recognize it. That is harmless if the function has returned the input's outcome,
// or does not use that key.

import { mapLimited } from "../../lib/map-limited.ts";
import { endReasons } from "../../protocol/model.ts";
import { isErrorOfInput } from "../../protocol/model/batching.ts";
import { plural, shortId } from "../../text/format.ts";
import type { Risk } from "../lineage/verdict.ts";
import type { TaskRecord } from "../storage/archive/archive.ts";
import { endsAttempt } from "../storage/archive/ended-attempts.ts";
import { errorField } from "../storage/archive/error-message.ts";
import type { Master } from "../wiring/parts.ts";
import type { Source } from "./plan.ts";

/** An error of the function has `usedBatchKey`. With these codes, any other error precedes the call, as in `setup`. */
const earlyCodes = new Set<number>(
  [
    endReasons.error,
    endReasons.finalError,
    endReasons.load,
    endReasons.badInput,
    endReasons.payloadGone,
    endReasons.givenBack,
    endReasons.noInput,
    endReasons.noEnvironment,
    endReasons.environmentFailed,
  ].map(({ code }) => code),
);

export async function risksOfBatchKeys(
  { archive }: Master,
  { id, number, spec }: Source,
  tasks: Uint32Array,
): Promise<Risk[]> {
  if (!spec.batch) return [];
  const inDoubt = await mapLimited([...tasks], async (task) =>
    isInDoubt(await archive.task(number, task)),
  );
  const count = inDoubt.filter(Boolean).length;
  if (count === 0) return [];
  return [
    {
      what: `A batch of ${spec.task} ended without an outcome for ${plural(count, "input")} of job ${shortId(id)}, and a retry would get another \`ctx.idempotencyKey\`.`,
      check: "Verify that the batch's request had no effect.",
    },
  ];
}

function isInDoubt({ attempts, outcome }: TaskRecord): boolean {
  if (outcome?.code === endReasons.succeeded.code) return false;
  const last = outcome && endsAttempt(outcome, attempts) ? [outcome] : [];
  const ends = [...attempts, ...last.map(({ code, value }) => ({ code, error: value }))];
  const answered = ends.findLastIndex(({ error }) => error !== null && isErrorOfInput(error));
  // An attempt that was cut off reports nothing. Only a call that has returned shows that the function ignores the key,
  // because one that has thrown may not have come that far.
  const ignoresKey =
    ends.some(
      ({ error }) => error !== null && isErrorOfInput(error) && usedKey(error) === "false",
    ) && ends.every(({ error }) => usedKey(error) !== "true");
  return ends.slice(answered + 1).some(({ code, error }) => {
    const used = usedKey(error);
    return used === "true" || (used !== "false" && !earlyCodes.has(code) && !ignoresKey);
  });
}

const usedKey = (error: Uint8Array | null) => errorField(error, "usedBatchKey");
