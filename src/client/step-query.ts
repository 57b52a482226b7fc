// Builds the query that names the parent's step in which a child was submitted.

import { claimingOutsideSteps, outsideSteps } from "../protocol/model/steps.ts";

/**
 * Sends `claimOnly` as a separate parameter, which a master of 0.11.0 ignores. With an unknown step name, it would match
 * no child.
 */
export function stepQuery(step: string | undefined) {
  return step === claimingOutsideSteps
    ? ({ step: outsideSteps, claimOnly: "1" } as const)
    : { step };
}
