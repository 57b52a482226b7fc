// Rejects misspelled names in the `events`, `children` and `steps` of `runTask`. A name that is merely unused is not an
// error, because several tests may share these options while each takes a different branch.

import { misspelled } from "../options/checker/advice.ts";
import { SkeinError } from "../protocol/errors.ts";
import type { StepRecord } from "../protocol/model/steps.ts";
import { isListed } from "../worker/steps/changes.ts";

export function checkEventNames(given: readonly string[], records: readonly StepRecord[]): void {
  const unread = given.filter((event) => !records.some(({ name }) => name === event));
  const missed = records.filter(({ type, name }) => type === "wait" && !given.includes(name));
  const awaited = missed.map(({ name }) => name);
  checkSpelling(unread, awaited, "never asked for the event");
}

/** `invoked` has the names of all invokes and of their tasks. */
export function checkStubNames(stubs: readonly string[], invoked: ReadonlySet<string>): void {
  const unused = stubs.filter((stub) => !invoked.has(stub));
  const real = [...invoked].filter((name) => !stubs.includes(name));
  checkSpelling(unused, real, "has no child for the stub");
}

/** A pattern is compared with the patterns that would match the steps of a loop. */
export function checkStepStubs(stubs: readonly string[], called: ReadonlySet<string>): void {
  const real = [...called].filter((name) => !isListed(stubs, name));
  for (const stub of stubs) {
    if (called.values().some((name) => isListed([stub], name))) continue;
    const wanted = stub.endsWith("*")
      ? real.map((name) => name.replace(/(?<=[:-]).*$/, "*"))
      : real;
    checkSpelling([stub], wanted, "has no step for the stub");
  }
}

/** @throws SkeinError `invalid` */
function checkSpelling(unused: readonly string[], wanted: readonly string[], fault: string): void {
  for (const name of unused) {
    const meant = misspelled(name, wanted);
    // Names that differ only in digits belong to different iterations of a loop, and are not misspellings.
    if (meant === undefined || withoutDigits(meant) === withoutDigits(name)) continue;
    throw new SkeinError("invalid", `The task of runTask() ${fault} ${JSON.stringify(name)}.`, {
      hint: `Did you mean ${JSON.stringify(meant)}? If not, remove it.`,
    });
  }
}

const withoutDigits = (name: string) => name.replace(/\d/g, "");
