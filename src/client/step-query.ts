// Builds the query that names the parent's step in which a child was submitted.

import { claimingOutsideSteps, outsideSteps } from "../protocol/model/steps.ts";

/**
 * Sends `claimOnly` and the parts of `stepWith` as separate parameters, which a master of 0.11.0 ignores. With an
 * unknown step name, it would match no child.
 */
export function stepQuery(given: string | undefined) {
  const [step, parameter, value] = given?.split("\n") ?? [];
  const rank = parameter === "rank" ? Number(value) : undefined;
  const receipt = parameter === "receipt" ? value : undefined;
  return step === claimingOutsideSteps
    ? ({ step: outsideSteps, claimOnly: "1", rank, receipt } as const)
    : { step, rank, receipt };
}
