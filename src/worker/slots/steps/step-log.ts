// An attempt's copy of its task's records. It learns them in their order, and without gaps.
//
// One request that records is under way at a time, and the asks that come meanwhile share the next one. So the
// leader knows a repeat by one number, and many parallel steps need few appends.

import { limits } from "../../../protocol/limits.ts";
import type { StepAsk, StepRecord } from "../../../protocol/model.ts";
import type { StepAnswer, StepPort, StepRequest } from "./step-port.ts";

export interface Known extends StepRecord {
  readonly n: number;
}

interface Queued {
  readonly ask: StepAsk;
  readonly resolve: (answer: StepAnswer) => void;
  readonly reject: (error: unknown) => void;
}

const requestCharsMax = limits.partBytesMax / 2;
const pollMs = 20_000;

export class StepLog {
  readonly #port: StepPort;
  readonly #known = new Map<string, Known>();
  readonly #queue: Queued[] = [];
  #requests = 0;
  #isSending = false;
  #opening: Promise<unknown> | undefined;
  count = 0;
  /** The records that count toward the limit of steps. */
  used = 0;

  constructor(port: StepPort) {
    this.#port = port;
  }

  /** Reads what earlier attempts have recorded. It also shows that this attempt is still the current one. */
  open(): Promise<unknown> {
    return (this.#opening ??= this.#exchange({}));
  }

  /** Resolves when there are new records, or after a while. */
  poll(): Promise<unknown> {
    return this.#exchange({ wait: pollMs });
  }

  /** The end of a wait is found as `over sleep`, `over wait` or `over child`. */
  find(type: string, name: string): Known | undefined {
    return this.#known.get(`${type}\n${name}`);
  }

  finished(name: string): Known | undefined {
    return this.find("value", name) ?? this.find("error", name);
  }

  /** Resolves when the ask is durable, and this log has all records up to it. */
  add(ask: StepAsk): Promise<StepAnswer> {
    return new Promise((resolve, reject) => {
      this.#queue.push({ ask, resolve, reject });
      if (!this.#isSending) void this.#sendAll();
    });
  }

  async #sendAll(): Promise<void> {
    this.#isSending = true;
    // The calls of one `Promise.all` share a request.
    await Promise.resolve();
    while (this.#queue.length > 0) {
      const batch = this.#queue.splice(0, this.#fitting());
      try {
        const add = batch.map(({ ask }) => ask);
        const answer = await this.#exchange({ request: ++this.#requests, add });
        for (const { resolve } of batch) resolve(answer);
      } catch (error) {
        for (const { reject } of batch) reject(error);
      }
    }
    this.#isSending = false;
  }

  #fitting(): number {
    let chars = 0;
    const over = this.#queue.findIndex(({ ask }) => {
      chars += 200 + ask.name.length + ("value" in ask ? ask.value.length : 0);
      return chars > requestCharsMax;
    });
    return over < 0 ? this.#queue.length : Math.max(1, over);
  }

  async #exchange(request: Omit<StepRequest, "after">): Promise<StepAnswer> {
    const after = this.count;
    const answer = await this.#port.exchange({ after, ...request });
    // A poll and a write may both bring a record.
    for (const { type, name, value } of answer.records.slice(this.count - after)) {
      const key = `${type === "over" ? `over ${value}` : type}\n${name}`;
      this.#known.set(key, { n: ++this.count, type, name, value });
      if (type !== "over" && type !== "event" && type !== "child") this.used++;
    }
    return answer;
  }
}
