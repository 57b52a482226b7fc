// Advances `Date` for the code of a task under `runTask`, whose waits take no real time. A task that compares the time
// with a deadline would otherwise never reach it. The test itself and concurrent runs keep their own time.

import { AsyncLocalStorage } from "node:async_hooks";

/** After this many waits, a task is probably in a loop. */
const loopWaits = 50;

const aheadMs = new AsyncLocalStorage<number>();
let users = 0;
let restore = () => {};

/** Runs `act` with a `Date` that is `ms` ahead of the caller's. The global is replaced only while that matters. */
export async function withDateAhead<T>(ms: number, act: () => Promise<T>): Promise<T> {
  const totalMs = (aheadMs.getStore() ?? 0) + ms;
  if (totalMs === 0) return act();
  if (users++ === 0) restore = replaceDate();
  try {
    return await aheadMs.run(totalMs, act);
  } finally {
    if (--users === 0) restore();
  }
}

/** Returns a function that runs a task's attempts at the real date, and warns once if the task keeps waiting. */
export function atRealDate(clock: { readonly timedWaits: number }, warn: (text: string) => void) {
  let hasWarned = false;
  return <T>(attempt: () => Promise<T>): Promise<T> => {
    if (!hasWarned && clock.timedWaits >= loopWaits) {
      hasWarned = true;
      warn(
        `The task has waited ${loopWaits} times, which does not advance its Date. If it loops until a deadline, pass advanceDate: true to runTask.`,
      );
    }
    return attempt();
  };
}

/** The replacement creates ordinary dates, and builds on a test's fake timers if there are any. */
function replaceDate(): () => void {
  const base = Date;
  const { constructor } = base.prototype;
  const now = () => base.now() + (aheadMs.getStore() ?? 0);
  function VirtualDate(...given: unknown[]): unknown {
    if (!new.target) return new base(now()).toString();
    return Reflect.construct(base, given.length > 0 ? given : [now()], new.target);
  }
  Object.defineProperty(VirtualDate, "name", { value: base.name });
  Object.assign(VirtualDate, { prototype: base.prototype, now });
  const virtual: DateConstructor = Object.setPrototypeOf(VirtualDate, base);
  globalThis.Date = virtual;
  // Libraries that compare or clone values test `value.constructor === Date`.
  base.prototype.constructor = virtual;
  return () => {
    base.prototype.constructor = constructor;
    if (Date === virtual) globalThis.Date = base;
  };
}
