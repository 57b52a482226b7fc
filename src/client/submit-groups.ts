// Encodes and sends the small submits of a busy client in groups. A few concurrent submits are not batched. The
// response has complete job views. The SDK's encoding is in sdk/multiplexing.
//
// A group is tried only once. A submit that it does not confirm is resent individually, with the same key and the
// same bytes, so it creates no second job (K8). Retries, redirects and errors thus remain those of a single submit.

import { SkeinError } from "../protocol/errors.ts";
import type { Answer, AskRequest, AskRoute, RouteBody } from "./ask.ts";
import { Batcher } from "./batcher.ts";

/** Further submits are grouped while this many are in flight. */
const aloneMax = 8;
/** With small groups, the client prepares one while the master decides another. */
const groupMax = 16;
/** A full group stays below the 64 KiB of a JSON body, even if escapes double its text. */
const bodyBytesMax = 1_536;
/** How long a group waits to become full. */
const gatherMs = 1;

type Job = Answer<"submit">;
type Grouped = NonNullable<RouteBody<"submitJobs">["submits"]>[number];

export interface SubmittedGroup<View> {
  /** One item for each submit, in their order. */
  readonly items: readonly { readonly job?: View; readonly problem?: unknown }[];
}

interface Member {
  readonly submit: Grouped;
  readonly done: (job: Job | undefined) => void;
}

export class SubmitGroups {
  readonly #ask: AskRoute;
  #unanswered = 0;
  readonly #batcher = new Batcher<Member>({
    inFlightMax: Infinity,
    sizeMax: groupMax,
    sizeOf: () => 1,
    countMax: () => groupMax,
    schedule: (flush) => {
      const timer = setTimeout(flush, gatherMs);
      return () => clearTimeout(timer);
    },
    send: (group, release) => void this.#send(group, release),
  });
  /** False once the route has turned out to be blocked, as by a proxy. */
  #isOffered = true;

  constructor(ask: AskRoute) {
    this.#ask = ask;
  }

  /** The request must have a key, in its header or in its body. */
  async submit(request: AskRequest<"submit">): Promise<Job> {
    const isBusy = ++this.#unanswered > aloneMax;
    try {
      const submit = isBusy && this.#isOffered ? toGrouped(request) : undefined;
      const job = submit && (await this.#join(submit));
      return job ?? (await this.#ask("submit", request));
    } finally {
      this.#unanswered--;
    }
  }

  #join(submit: Grouped): Promise<Job | undefined> {
    return new Promise((done) => {
      if (this.#batcher.add({ submit, done }) === groupMax) this.#batcher.flush();
    });
  }

  async #send(group: readonly Member[], release: () => void): Promise<void> {
    const json = { submits: group.map(({ submit }) => submit) };
    let jobs: readonly (Job | undefined)[] = [];
    try {
      const answer = await this.#ask("submitJobs", { json }, { retryMs: 0 });
      jobs = answer.items.map(({ job }) => job);
    } catch (error) {
      if (error instanceof SkeinError && error.code === "not_found") this.#isOffered = false;
    }
    release();
    for (const [i, { done }] of group.entries()) done(jobs[i]);
  }
}

const utf8 = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });

function toGrouped({ lines, key, headers }: AskRequest<"submit">): Grouped | undefined {
  if (lines === undefined || lines.length > bodyBytesMax) return undefined;
  try {
    const body = typeof lines === "string" ? lines : utf8.decode(lines);
    return { body, idempotencyKey: key, traceparent: headers?.["traceparent"] };
  } catch {
    // Bytes that are not UTF-8 would change on their way through JSON.
    return undefined;
  }
}
