// Reads a view with figures that only the leader knows, and that a point-in-time query does not have.

import type { StepsView } from "../protocol/apps/step-views.ts";
import type { WorkerView } from "../protocol/views.ts";
import type { CallOptions } from "./calls.ts";
import { onAbort } from "./wait.ts";

const timeoutMs = 2_000;

/** Asks the leader if the first response lacks them. If the leader is slow, the standby's response is used. */
export async function orFromLeader<
  View,
  Options extends CallOptions & { readonly at?: string | undefined },
>(
  options: Options,
  ask: (options: Options) => Promise<View>,
  isWhole: (view: View) => boolean,
): Promise<View> {
  const view = await ask(options);
  if (options.at !== undefined || isWhole(view)) return view;
  options.signal?.throwIfAborted();
  const stop = new AbortController();
  const abort = () => stop.abort();
  const timer = setTimeout(abort, timeoutMs);
  const forget = options.signal && onAbort(options.signal, abort);
  try {
    return await ask({ ...options, signal: stop.signal, strong: true, retryMs: 1_000 });
  } catch {
    options.signal?.throwIfAborted();
    return view;
  } finally {
    clearTimeout(timer);
    forget?.();
  }
}

/** Only the leader knows that an assigned task waits for a build, a file or a device. */
export function wholeWhy<View extends { readonly state: string }, Options extends CallOptions>(
  options: Options,
  ask: (options: Options) => Promise<View>,
): Promise<View> {
  return orFromLeader(options, ask, ({ state }) => state !== "assigned");
}

/** Only the leader knows which steps an assigned task is running. */
export function wholeSteps<Options extends CallOptions>(
  options: Options,
  ask: (options: Options) => Promise<StepsView>,
  isAssigned: boolean,
): Promise<StepsView> {
  return orFromLeader(options, ask, ({ running }) => !isAssigned || running !== undefined);
}

export function hasUse(workers: readonly Pick<WorkerView, "state" | "measured">[]): boolean {
  return (
    workers.some(({ measured }) => measured) ||
    workers.every(({ state }) => state === "lost" || state === "gone")
  );
}
