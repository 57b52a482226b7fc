// Erases a tenant. The leader does the work, and this call only repeats its request until that is done.

import { parseDuration, type Duration } from "../../protocol/units/duration.ts";
import { invalid, SkeinError } from "../../protocol/errors.ts";
import type { ErasureView } from "../../protocol/routes/tenant-routes.ts";
import { producerPaths } from "../../protocol/producer-paths.ts";
import { newKey } from "../retry.ts";
import type { SendNamed } from "./tries.ts";
import type { NamedCallOptions } from "./types.ts";

/** The options of `erase`. */
export interface EraseOptions extends NamedCallOptions {
  readonly tenant: string | number;
  /** Erases only this app's share. An app's token can do no more, so it must say this if the cluster has several apps. */
  readonly app?: string | undefined;
  /**
   * By default, the call throws `conflict` if an undo is owed, or would be after a cancellation. "run" cancels the jobs
   * and waits for their undos. "waive" leaves their effects in place.
   */
  readonly undos?: "run" | "waive" | undefined;
  /** Makes the same checks, and counts what would be erased. */
  readonly dryRun?: boolean | undefined;
  /** How long to wait. By default there is no limit. The erasure continues after the timeout. */
  readonly timeout?: Duration | undefined;
}

/** The result of `erase`. */
export interface Erased {
  readonly tenant: string;
  /** Set if the erasure covers only this app. The tenant's jobs in other apps remain. */
  readonly app?: string;
  /** The number of jobs, including children, undos and retries. */
  readonly jobs: number;
  readonly schedules: number;
  readonly outboxRows: number;
  /**
   * When the last copy in logs, history, snapshots, checkpoints and the store's trash expires. Your backups are not
   * covered. It is null in a dry run, and if `copiesKept` is set.
   */
  readonly copiesExpireAt: Date | null;
  /** Why some copies have no time of expiry. */
  readonly copiesKept?: string;
}

const pollMs = 10_000;

/** `onWait` gets a sentence about what the erasure waits for. */
export async function eraseTenant(
  send: SendNamed,
  options: EraseOptions,
  onWait?: (text: string) => void,
): Promise<Erased> {
  const {
    tenant: given,
    app,
    undos,
    dryRun,
    timeout,
    callTimeout,
    signal,
  }: EraseOptions = Object(options);
  if (!(typeof given === "string" && given !== "") && !Number.isFinite(given))
    throw invalid("erase needs a tenant.", 'For example: erase({ tenant: "acme" }).');
  const tenant = String(given);
  const subject = `tenant ${JSON.stringify(tenant)}`;
  const body = JSON.stringify({ tenant, app, undos, dryRun });
  // All tries share one key, so that a late duplicate cannot erase jobs that the tenant has created since.
  const request = { method: "POST", body, key: newKey() };
  const end =
    performance.now() + (timeout === undefined ? Infinity : parseDuration(timeout, "timeout"));
  for (;;) {
    const waitMs = Math.ceil(Math.max(1, Math.min(pollMs, end - performance.now())));
    const path = `${producerPaths.eraseTenant}?wait=${waitMs}`;
    const asked = send({ ...request, path, waitMs }, subject, { callTimeout, signal });
    // Responses are trusted and not validated.
    const { done, waitsFor = "", copiesExpireAt: at, ...rest } = (await asked) as ErasureView;
    if (done)
      return {
        ...(rest as Omit<Erased, "copiesExpireAt">),
        copiesExpireAt: at ? new Date(at) : null,
      };
    if (performance.now() >= end) {
      throw new SkeinError("wait_expired", `The erasure of ${subject} has not ended. ${waitsFor}`, {
        hint: "It continues, and another call waits for it again.",
      });
    }
    onWait?.(waitsFor);
  }
}
