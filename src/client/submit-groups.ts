// Lets the small submits of a busy client share requests. A few submits at a time go out alone and at once.
// These groups answer with whole views, and 0.6.0 understands them. The SDK's own are in sdk/sharing.
//
// A group is tried only once. Whatever it does not confirm is sent again alone, with the same key and the same
// bytes, so it creates no second job (K8). Retries, redirects and errors thus stay those of a single submit.

import { SkeinError } from "../protocol/errors.ts";
import type { Answer, AskRequest, AskRoute, RouteBody } from "./ask.ts";

/** Further submits are grouped while this many are unanswered. */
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

export class SubmitGroups {
  readonly #ask: AskRoute;
  #unanswered = 0;
  #group: { readonly submit: Grouped; readonly done: (job: Job | undefined) => void }[] = [];
  #timer: ReturnType<typeof setTimeout> | undefined;
  /** False once a master has shown that it is too old for groups. */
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
      if (this.#group.push({ submit, done }) === groupMax) void this.#send();
      else this.#timer ??= setTimeout(() => void this.#send(), gatherMs);
    });
  }

  async #send(): Promise<void> {
    clearTimeout(this.#timer);
    this.#timer = undefined;
    const group = this.#group.splice(0);
    const json = { submits: group.map(({ submit }) => submit) };
    let jobs: readonly (Job | undefined)[] = [];
    try {
      const answer = await this.#ask("submitJobs", { json }, { retryMs: 0 });
      jobs = answer.items.map(({ job }) => job);
    } catch (error) {
      if (error instanceof SkeinError && error.code === "not_found") this.#isOffered = false;
    }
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
