// Tells the leader where in its parent a submit was made.

import { claimingOutsideSteps, outsideSteps } from "../protocol/model/steps.ts";

/** A master of 0.11.0 ignores `claimOnly`, whereas it would match no child of an unknown step. */
export function stepQuery(step: string | undefined) {
  return step === claimingOutsideSteps
    ? ({ step: outsideSteps, claimOnly: "1" } as const)
    : { step };
}
