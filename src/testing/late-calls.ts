// Finds out for `runTask` whether a suspended function is still in a read. A cluster can wait a minute for a late
// call, but a test must continue at once if the function only awaits its wait.

import { setImmediate, setTimeout } from "node:timers/promises";
import {
  takeForAbortedRead,
  type AbandonedFunction,
} from "../worker/slots/child/abandoned-functions.ts";
import { collectGarbage } from "../worker/slots/child/memory-headroom.ts";
import { suspensionBehind } from "../worker/slots/steps/step-port.ts";

/** How long a read beside an open wait may take in a test. */
export const quietMs = 3_000;
const pollMs = 5;

/** An open socket may be idle or in the middle of a query. */
const sockets: ReadonlySet<string> = new Set(["TCPSocketWrap", "TCPWrap", "TLSWrap", "UDPWrap"]);
/** Node lists only the types of resources, so a new timer or request looks like an earlier one that has ended. */
const transient = /Timeout|Req/;

/** What keeps the event loop alive now. Take it before the function starts. */
export function activeResources(): readonly string[] {
  return process.getActiveResourcesInfo();
}

/** Resolves to the name of the function's late call, or to undefined if it is idle. */
export async function lateCallOf(
  abandoned: AbandonedFunction,
  before: readonly string[],
): Promise<string | undefined> {
  await catchAbortedReads();
  for (let waitMs = pollMs, left = quietMs; left > 0; left -= waitMs, waitMs *= 2) {
    if (abandoned.late !== undefined || !mayBeReading(before)) break;
    // A collection takes milliseconds, so it comes second.
    collectGarbage();
    if (abandoned.isCollected) break;
    await setTimeout(Math.min(waitMs, left));
  }
  return abandoned.late;
}

let catching: Promise<void> | undefined;

/**
 * The suspension has just aborted `ctx.signal`, so a read in a branch that nobody awaits yet is about to reject. A slot
 * takes that for a late call. The test runner would fail the test, so for one turn it gets only other rejections.
 */
function catchAbortedReads(): Promise<void> {
  if (catching) return catching.then(() => setImmediate());
  const others = process.listeners("unhandledRejection");
  process.removeAllListeners("unhandledRejection");
  const filter = (error: unknown, promise: Promise<unknown>) => {
    const suspension = suspensionBehind(error);
    if (suspension) return suspension.wasUncaught();
    if (takeForAbortedRead(error)) return;
    if (others.length === 0) throw error;
    for (const listener of others) listener(error, promise);
  };
  process.on("unhandledRejection", filter);
  return (catching = setImmediate().then(() => {
    catching = undefined;
    process.off("unhandledRejection", filter);
    for (const listener of others) process.on("unhandledRejection", listener);
  }));
}

function mayBeReading(before: readonly string[]): boolean {
  const known = [...before];
  return activeResources().some((resource) => {
    const at = known.indexOf(resource);
    if (at >= 0) known.splice(at, 1);
    // This function runs inside an immediate.
    if (resource === "Immediate") return false;
    return at < 0 || sockets.has(resource) || transient.test(resource);
  });
}
