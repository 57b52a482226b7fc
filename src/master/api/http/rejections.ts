// Chooses the status of a response that reports rejected jobs or events in its body (I25).
//
// Many callers of the HTTP API check only the status. Skein's own clients read the body, and would give the error of a
// whole request to every call in its batch. So they get no error status for the rejection of an item.

import { SkeinError, type ErrorCode } from "../../../protocol/errors.ts";
import { clientKeyPrefix } from "../../../protocol/headers/own-headers.ts";
import { count } from "../../../text/format.ts";
import type { BareRequest } from "./problems.ts";

/** Multi-Status. */
export const partialStatus = 207;

/**
 * Either the key's prefix or the User-Agent suffices, because a browser or a CDN replaces the User-Agent, and a caller
 * may supply its own idempotency key.
 */
export function isFromOwnClient(
  { headers }: Pick<BareRequest, "headers">,
  key: unknown = headers["idempotency-key"],
): boolean {
  if (typeof key === "string" && key.startsWith(clientKeyPrefix)) return true;
  return headers["user-agent"]?.startsWith("skein/") ?? false;
}

interface Batch {
  /** The errors of the rejected jobs, in their order. There is at least one. */
  readonly errors: readonly SkeinError[];
  /** One for each job. */
  readonly items: readonly unknown[];
  readonly isOwnClient: boolean;
}

/** Full storage is not among these, because it may refuse only the jobs of a large backlog. */
const ofCluster: ReadonlySet<ErrorCode> = new Set(["not_leading", "stalled", "outcome_unknown"]);

/** Whether a refusal concerns the cluster and not the individual member, so that the entire request should be retried. */
export function isOfCluster({ code }: SkeinError): boolean {
  return ofCluster.has(code);
}

/** Returns the status for a batch with rejected jobs. @throws SkeinError if it has none that was accepted */
export function statusOfRejections({ errors, items, isOwnClient }: Batch): typeof partialStatus {
  // Any other error promises that the request has created nothing.
  const unknown = errors.find(({ code }) => code === "outcome_unknown");
  const error = unknown ?? errors[0];
  if (!error || errors.length < items.length) return partialStatus;
  if (errors.every(isOfCluster)) throw error;
  if (isOwnClient) return partialStatus;
  const { code, message, hint, details } = error;
  const all = `All ${count(items.length)} jobs were rejected. The first: `;
  const text = items.length === 1 || unknown ? message : all + message;
  throw new SkeinError(code, text, { ...details, hint, items });
}
