// Makes sure that the payloads which a request names are stored, before the request is decided: on enough
// masters (A1), or on workers. A new leader holds a request for an unknown blob until it has all lists (B5).

import type { PartInput } from "../../../core/jobs/create.ts";
import { SkeinError } from "../../../protocol/errors.ts";
import { limits } from "../../../protocol/limits.ts";
import { filesIn } from "../../../protocol/lines.ts";
import { type Code, sentFiles, type JobEnvironment } from "../../../protocol/model.ts";
import type { Master } from "../../wiring/parts.ts";
import { notListedYet } from "../../data/relay/payload-locator.ts";
import { listsKnown } from "../../data/relay/relay-parts.ts";
import { whereText } from "../../data/relay/error-text.ts";
import { notLeading } from "../http/not-leading.ts";
import type { Bearer } from "../../access/bearer.ts";
import { referredPayloads } from "./app-scope.ts";

export interface PayloadReferences {
  /** The input lines, which have the names of their files. */
  readonly lines?: Uint8Array;
  readonly code?: Code;
  readonly environment?: JobEnvironment | undefined;
  /** The id of the job whose inputs are used again. */
  readonly retryOf?: string;
  /** A scratch job leaves the scratch data that it reads as it is. */
  readonly scratch?: boolean | undefined;
}

/** @throws SkeinError `payload_missing` */
export async function securePayloads(
  master: Master,
  hashes: readonly string[],
  naming: PayloadReferences = {},
): Promise<void> {
  if (hashes.length === 0) return;
  const { copies, blobs, relay, loop } = master;
  const bundle = naming.code?.kind === "function" ? naming.code.bundle : undefined;
  if (bundle !== undefined) await takeBundle(master, bundle);
  const isOnWorkers = (hash: string) => hash !== bundle && blobs.isBlob(hash) && blobs.has(hash);
  const lacks = (hash: string) => !copies.has(hash) && !isOnWorkers(hash);
  // A client names a new bundle before it uploads it, so a dead master must not make each submit wait.
  const secure = (some: readonly string[]) =>
    copies.secure(some, { silenceMsMax: limits.suspectAfterMs, bundle });
  await secure(hashes.filter((hash) => !isOnWorkers(hash)));
  const unknown = () => hashes.filter((hash) => hash !== bundle && lacks(hash));
  if (unknown().length > 0) {
    if (loop.leads || master.leadership.leaderElsewhere() === undefined) await listsKnown(master);
    if (!loop.leads) throw notLeading(master);
    for (const hash of unknown()) {
      if (!(await relay.leftovers.link(hash))) break;
      await secure([hash]);
    }
    if (!blobs.isReady && unknown().length > 0) throw notListedYet();
  }
  const missing = hashes.filter(lacks);
  if (missing.length > 0) throw missingError(master, missing, naming);
  if (!master.store || naming.scratch) return;
  await makeLasting(
    master,
    hashes.filter((hash) => hash !== bundle),
  );
}

/**
 * To an app, the payloads of others are missing until it uploads them (D20). `lines` can refer to payloads that the
 * request does not list, which a worker or a retry would still fetch. @throws SkeinError `payload_missing`
 */
export function requireKnown(
  master: Master,
  { scope }: Bearer,
  listed: readonly string[],
  lines?: Uint8Array,
): void {
  if (!scope) return;
  const { loop, appPayloads } = master;
  const named = [...new Set([...listed, ...(lines ? referredPayloads(lines) : [])])];
  const unknown = loop.peek((state) =>
    named.filter((one) => !appPayloads.knows(state, scope, one)),
  );
  // Only the leader has seen the uploads.
  if (unknown.length > 0) throw loop.leads ? missingError(master, unknown, {}) : notLeading(master);
}

/** The request makes scratch data permanent, so the store must have that data first (O15). */
async function makeLasting(master: Master, hashes: readonly string[]): Promise<void> {
  const { copies, blobs, relay, loop } = master;
  // A new leader learns the size of such a blob, and so whether the store takes it, only from a worker's list.
  const isUnlisted = (hash: string) => blobs.isBlob(hash) && blobs.sizeOf(hash) === undefined;
  if (hashes.some(isUnlisted)) await listsKnown(master);
  // Scratch data that is still unlisted may be of any size, so it counts as due.
  const isScratch = (hash: string) => loop.peek(({ payloads }) => payloads.get(hash)?.copies === 1);
  const due = hashes.filter((hash) =>
    isUnlisted(hash) ? isScratch(hash) : blobs.isDueInStore(hash),
  );
  if (due.length > 0 && !loop.leads) throw notLeading(master);
  if (due.some((hash) => blobs.readers(hash).length === 0 && !copies.has(hash))) {
    const message =
      "A file in this request is not in the store yet, and its worker is unavailable.";
    throw new SkeinError("worker_away", message, {
      hint: "Start that worker, or upload the file again.",
    });
  }
  await Promise.all(due.map((hash) => relay.uploads.secure(hash)));
}

export function securePart(master: Master, job: number, input: PartInput): Promise<void> {
  const scratch = master.loop.peek(({ jobs }) => jobs.get(job)?.spec.scratch);
  return securePayloads(master, input.payloads, { lines: input.bytes, scratch });
}

/**
 * This check is stricter than the admission of a report, so that a cache hit which admission has refused is not found
 * again.
 */
export function isReadable({ loop, copies, blobs }: Master, hash: string): boolean {
  if (!loop.peek((state) => state.payloads.get(hash)?.uses)) return false;
  return copies.has(hash) || blobs.isStored(hash) || blobs.readers(hash).length > 0;
}

/** A caller need not mark the upload of a bundle, and a large one has then gone to the workers. */
async function takeBundle({ payloads, blobs, relay }: Master, hash: string): Promise<void> {
  const size = blobs.sizeOf(hash);
  if (payloads.has(hash) || size === undefined || size > limits.payloadBytesMax) return;
  if (blobs.readers(hash).length > 0 || blobs.isStored(hash)) await relay.take({ hash, size });
}

function missingError(
  { blobs }: Master,
  missing: readonly string[],
  { lines, code, environment, retryOf }: PayloadReferences,
): SkeinError {
  const fields = missing.slice(0, 20).map((hash) => ({ pointer: "", detail: hash }));
  const lacks = new Set(missing);
  const files = [...(lines ? filesIn(lines) : []), ...sentFiles({ code, environment })];
  const file = files.find(({ hash }) => lacks.has(hash));
  const isCode = code?.kind === "function" && lacks.has(code.bundle);
  if (retryOf !== undefined && !isCode) {
    const message = `${file?.name ?? "An input"} of job ${retryOf} is no longer stored.`;
    return new SkeinError("payload_missing", message, { fields, hint: "Resubmit the work." });
  }
  if (file) {
    const where = blobs.whereabouts(file.hash);
    const isAway = where.workers.length > 0;
    const isLost = isAway || blobs.isNeeded(file.hash);
    const what = isAway ? "is currently unavailable" : "is no longer stored";
    const why = isLost ? whereText(where) : "It had not been used for an hour.";
    return new SkeinError("payload_missing", `${file.name} ${what}. ${why}`, {
      fields,
      hint: isLost
        ? "If you still have the file, upload it again."
        : "Upload it again, or store it under a name.",
    });
  }
  const others = missing.length > 1 ? ` and ${missing.length - 1} more` : "";
  const message = `Payload ${missing[0]}${others} is not stored.`;
  return new SkeinError("payload_missing", message, { fields });
}
