// The rule for the names of steps and events. Slots and masters share it.

import { SkeinError } from "../errors.ts";
import { limits } from "../limits.ts";

/** A name must survive a round trip through the archive, and an event's name must also survive in a URL. */
export function isStepName(name: unknown): name is string {
  if (typeof name !== "string" || name.length > limits.stepNameCharsMax) return false;
  return !/^\.{0,2}$|[\p{Cc}\p{Cs}]/u.test(name);
}

export const stepNameRule = `1 to ${limits.stepNameCharsMax} characters, without control characters, and neither "." nor ".."`;

/** @throws SkeinError `invalid` */
export function checkStepName(name: unknown): void {
  if (isStepName(name)) return;
  const shown = typeof name === "string" ? JSON.stringify(name.slice(0, 40)) : `A ${typeof name}`;
  throw new SkeinError("invalid", `${shown} is not a valid step or event name.`, {
    hint: `The first argument must be a name of ${stepNameRule}.`,
  });
}
