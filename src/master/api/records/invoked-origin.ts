// Gives an invoked child the seed of its keys (Q13). The core has no cryptographic hash, so the leader derives it.

import type { SubmitRequest } from "../../../core/jobs/create.ts";
import { stepsLevel } from "../../../core/masters/feature-level.ts";
import type { State } from "../../../core/state.ts";
import { taskOrigin } from "../../../core/steps/origin.ts";
import { stepKey } from "../../../lib/step-key.ts";
import { stepLabel, type Origin } from "../../../protocol/model.ts";

/** Returns undefined unless the submit is that of an `invoke`. */
export function invokedOrigin(
  { jobs, featureLevel }: State,
  { id, spec, parent }: Pick<SubmitRequest, "id" | "spec" | "parent">,
): Origin | undefined {
  const step = spec.labels[stepLabel];
  if (step === undefined || !parent || parent.outlive || featureLevel < stepsLevel)
    return undefined;
  const job = jobs.get(parent.job);
  const above = job && taskOrigin(job, parent.task);
  return { seed: above && above.seed !== "" ? stepKey(above, step) : id };
}
