// Keeps expected rejections from ending the process, where the promises belong to a user's code and cannot be handled.

import { setImmediate } from "node:timers";

type Filter = (error: unknown) => boolean;

const filters = new Set<Filter>();

/**
 * Until the next turn of the event loop, an unhandled rejection that `isExpected` accepts reaches no listener of the
 * process. All others are treated as usual. Resolves when that turn has come.
 */
export function filterRejections(isExpected: Filter): Promise<void> {
  if (filters.size === 0) install();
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

let others: NodeJS.UnhandledRejectionListener[] = [];

function install(): void {
  // These keep the wrappers of `once`, and are typed as any function.
  others = process.rawListeners("unhandledRejection") as NodeJS.UnhandledRejectionListener[];
  process.removeAllListeners("unhandledRejection").on("unhandledRejection", onRejection);
}

function uninstall(): void {
  process.off("unhandledRejection", onRejection);
  for (const listener of others.splice(0)) process.on("unhandledRejection", listener);
}

function onRejection(error: unknown, promise: Promise<unknown>): void {
  if ([...filters].some((isExpected) => isExpected(error))) return;
  if (others.length === 0) throw error;
  for (const listener of others) listener(error, promise);
}
