// Warns about the `events` and `children` of `runTask` whose names are probably misspelled. One that is merely unused
// is no mistake, because several tests may share them.

import { misspelled } from "../protocol/calls/advice.ts";
import { warnCaller } from "../protocol/calls/warn-caller.ts";
import type { StepRecord } from "../protocol/model/steps.ts";

export function warnOfUnreadEvent(given: readonly string[], records: readonly StepRecord[]): void {
  const unread = given.find((event) => !records.some(({ name }) => name === event));
  const missing = records.filter(({ type, name }) => type === "wait" && !given.includes(name));
  if (unread === undefined || missing.length === 0) return;
  const awaited = missing.map(({ name }) => name);
  const meant = misspelled(unread, awaited) ?? awaited[0];
  warnCaller(
    `runTask() ignores the event ${JSON.stringify(unread)}, which the task never asked for. Did you mean ${JSON.stringify(meant)}?`,
  );
}

/** `invoked` has the names of all invokes and of their tasks. */
export function warnOfUnusedStubs(stubs: readonly string[], invoked: ReadonlySet<string>): void {
  const real = [...invoked].filter((name) => !stubs.includes(name));
  for (const stub of stubs) {
    const meant = invoked.has(stub) ? undefined : misspelled(stub, real);
    if (meant === undefined) continue;
    warnCaller(
      `runTask() ignores the stub ${JSON.stringify(stub)}, which matches no child. Did you mean ${JSON.stringify(meant)}?`,
    );
  }
}
