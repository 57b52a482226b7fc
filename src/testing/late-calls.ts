// Detects for `runTask` whether a suspended function is still waiting for I/O. A cluster can wait a minute for a late
// call, but a test must continue immediately if the function awaits only the wait that suspended it.

import { setTimeout } from "node:timers/promises";
import { filterRejections } from "../lib/filter-rejections.ts";
import {
  takeForAbortedRead,
  type AbandonedFunction,
} from "../worker/slots/child/abandoned-functions.ts";
import { collectGarbage } from "../lib/forced-gc.ts";
import { suspensionBehind } from "../worker/steps/step-port.ts";

/** How long I/O that runs concurrently with an open wait may take in a test. */
export const quietMs = 3_000;
const pollMs = 5;

/** An open socket may be idle or in the middle of a query. */
const sockets: ReadonlySet<string> = new Set(["TCPSocketWrap", "TCPWrap", "TLSWrap", "UDPWrap"]);
/** Node lists only the types of resources, so a new timer or request looks like an earlier one that has ended. */
const transient = /Timeout|Req/;

/** The resources that currently keep the event loop alive. Call this before the task's function starts. */
export function activeResources(): readonly string[] {
  return process.getActiveResourcesInfo();
}

/** Resolves to the name of the function's late call, or to undefined if it is idle. */
export async function lateCallOf(
  abandoned: AbandonedFunction,
  before: readonly string[],
): Promise<string | undefined> {
  await filterRejections(isAbortedRead);
  for (let waitMs = pollMs, left = quietMs; left > 0; left -= waitMs, waitMs *= 2) {
    if (abandoned.late !== undefined || !mayBeReading(before)) break;
    // A garbage collection takes milliseconds, so the cheap checks come first.
    collectGarbage();
    if (abandoned.isCollected) break;
    await setTimeout(Math.min(waitMs, left));
  }
  return abandoned.late;
}

/**
 * The suspension has just aborted `ctx.signal`, so a read in a branch that is not awaited yet is about to reject. A slot
 * treats that rejection as a late call, but the test runner would fail the test.
 */
function isAbortedRead(error: unknown): boolean {
  const suspension = suspensionBehind(error);
  suspension?.wasUncaught();
  return suspension !== undefined || takeForAbortedRead(error);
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
