// All tries of a request have the same Idempotency-Key, and get the outcome of the first (K16). A receipt is
// such an outcome. A try that arrives while another is being handled waits for that one.
//
// Receipts are in this master's memory only. What must also hold after a failover is in the journal: the keys of
// requests that create something (K8), the mark in a job's id (marked-ids.ts), deleted-jobs.ts and request-facts.ts.

import { createHash } from "node:crypto";
import type { IncomingHttpHeaders } from "node:http";
import type { Clock } from "../../../lib/clock.ts";
import type { CallerRef } from "../../../protocol/apps/caller-id.ts";
import { clientKeyPrefix } from "../../../protocol/headers/own-headers.ts";
import type { BulkView } from "../../../protocol/routes/bulk-view.ts";
import type { EnqueuedView } from "../../../protocol/routes/enqueue-routes.ts";
import type { JobView } from "../../../protocol/views.ts";
import type { Bearer } from "../../access/bearer.ts";
import { Recent } from "./recent.ts";

export interface Try {
  readonly bearer: Bearer;
  readonly bytes: Uint8Array;
  readonly request: {
    readonly method: string;
    readonly url: string;
    readonly headers: IncomingHttpHeaders;
  };
}

type FormerJob = Pick<JobView, "id" | "state">;

/** An error keeps its stack. */
const errorBytes = 2_000;
const formerJobsPerId = 4;

export class Receipts {
  /** The outcomes of enqueues that cannot be derived from a job's id. */
  readonly enqueues: Recent<EnqueuedView>;
  /** The jobs that the failed tries of a bulk request have changed. */
  readonly partlyDone: Recent<BulkView["items"]>;
  readonly #formerJobs: Recent<readonly FormerJob[]>;
  readonly #responses: Recent<Promise<string>>;
  readonly #handling = new Map<string, Promise<string>>();

  constructor(clock: Pick<Clock, "now">) {
    this.enqueues = new Recent(clock);
    this.partlyDone = new Recent(clock);
    this.#formerJobs = new Recent(clock);
    this.#responses = new Recent(clock);
  }

  /**
   * Returns the body of the response. Call this after the auth check, so that a revoked token gets no receipt.
   *
   * A final refusal is an outcome too, or the late copy of a refused cancel could reach a job that was enqueued since.
   * That holds only for the key of a call. A user's key may stand for a webhook, which is redelivered until it succeeds.
   */
  async once(
    call: Try,
    handle: () => Promise<string>,
    isFinal: (error: unknown) => boolean,
  ): Promise<string> {
    const id = requestIdOf(call);
    if (id === undefined) return handle();
    const known = this.#handling.get(id) ?? this.#responses.get(id);
    if (known) return known;
    const response = handle();
    this.#handling.set(id, response);
    try {
      this.#responses.set(id, response, (await response).length);
    } catch (error) {
      if (isFinal(error) && isOfCall(call)) this.#responses.set(id, response, errorBytes);
    } finally {
      this.#handling.delete(id);
    }
    return response;
  }

  /** Call this before a retry takes a job's id over, after which a resend of its enqueue could not find it. */
  noteFormerJob({
    task,
    callerId,
    id,
    state,
  }: Pick<JobView, "task" | "callerId" | "id" | "state">): void {
    if (!callerId) return;
    const earlier = this.formerJobs({ task, id: callerId }).filter((job) => job.id !== id);
    this.#formerJobs.set(
      `${task} ${callerId}`,
      [...earlier, { id, state }].slice(-formerJobsPerId),
    );
  }

  formerJobs({ task, id }: CallerRef): readonly FormerJob[] {
    return this.#formerJobs.get(`${task} ${id}`) ?? [];
  }
}

export function sentKeyOf({ request }: Try): string | undefined {
  const key = request.headers["idempotency-key"];
  return typeof key === "string" && key !== "" ? key : undefined;
}

/** Whether the key stands for one call of a client, and so is never used for another. */
export function isOfCall(call: Try): boolean {
  return sentKeyOf(call)?.startsWith(clientKeyPrefix) === true;
}

/** Only the tries of one request with one token have the same id. A request without a key has none. */
export function requestIdOf(call: Try): string | undefined {
  const key = sentKeyOf(call);
  if (key === undefined) return undefined;
  const { hash, party, name, taskToken } = call.bearer;
  const { method, url } = call.request;
  const head = JSON.stringify([hash, party, name, taskToken, key, method, url]);
  return createHash("sha256").update(head).update(call.bytes).digest("base64url");
}
