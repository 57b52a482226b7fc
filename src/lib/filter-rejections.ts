// Keeps expected rejections from ending the process, where the promises belong to a user's code and cannot be handled.

import { setImmediate } from "node:timers";

type Filter = (error: unknown) => boolean;

const filters = new Set<Filter>();
let uninstall = () => {};

/**
 * Until the next turn of the event loop, an unhandled rejection that `isExpected` accepts reaches no listener of the
 * process. All others are treated as usual. Resolves when that turn has come.
 */
export function filterRejections(isExpected: Filter): Promise<void> {
  if (filters.size === 0) uninstall = install();
  const own: Filter = (error) => isExpected(error);
  filters.add(own);
  return new Promise((resolve) => {
    setImmediate(() => {
      filters.delete(own);
      if (filters.size === 0) uninstall();
      resolve();
    });
  });
}

/** Wraps `process.emit`, because a listener would change what Node does with the other rejections. */
function install(): () => void {
  const usual: (...given: never[]) => boolean = Reflect.get(process, "emit");
  function emit(this: unknown, ...given: unknown[]): boolean {
    const [event, error] = given;
    const isFiltered =
      event === "unhandledRejection" && [...filters].some((isExpected) => isExpected(error));
    return isFiltered || Reflect.apply(usual, this, given);
  }
  Reflect.set(process, "emit", emit);
  // If a library has wrapped `process.emit` again meanwhile, this wrapper stays installed, and forwards every event.
  return () => void (Reflect.get(process, "emit") === emit && Reflect.set(process, "emit", usual));
}
