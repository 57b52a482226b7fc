// Keeps the long logs that the attempts of this process have read, so that the next attempt of a task reads only the
// records that follow (Q38). Otherwise the leader would load and send the whole log after every suspension.

import { AsyncLocalStorage } from "node:async_hooks";
import { clearTimeout, setTimeout } from "node:timers";
import { limits } from "../../protocol/limits.ts";
import type { StepRecord } from "../../protocol/model/steps.ts";
import type { StepAnswer, StepPort, StepRequest } from "./step-port.ts";

/** The first records of a log. */
interface Prefix {
  readonly logId: string;
  readonly records: readonly StepRecord[];
  readonly bytes: number;
}

/** A record's objects, without the characters of its name and its value. */
const recordBytes = 256;

export class RecordCache {
  /** By task, oldest first. */
  readonly #entries = new Map<string, Prefix & { readonly timer: NodeJS.Timeout }>();
  /** A timer keeps its async context, which must not be that of an attempt. */
  readonly #outsideAttempts = AsyncLocalStorage.snapshot();
  readonly #bytesMax: number;
  #bytes = 0;

  constructor(bytesMax: number = limits.stepCacheBytesMax) {
    this.#bytesMax = bytesMax;
  }

  /** Responds as `send` would. `task` only finds a prefix, and the leader's `logId` decides whether that is valid. */
  exchange(task: string, request: StepRequest, send: StepPort["exchange"]): Promise<StepAnswer> {
    const readsAll = request.after === 0 && !request.add && !request.wait;
    return readsAll ? this.#read(task, request, send) : send(request);
  }

  async #read(task: string, request: StepRequest, send: StepPort["exchange"]): Promise<StepAnswer> {
    const known = this.#entries.get(task);
    if (known) {
      const rest = await send({ ...request, after: known.records.length });
      if (rest.logId === known.logId) {
        this.#keep(task, known, rest.records);
        return { ...rest, records: known.records.concat(rest.records) };
      }
      this.#drop(task);
    }
    const answer = await send(request);
    const { logId, records } = answer;
    if (logId !== undefined) this.#keep(task, { logId, records: [], bytes: 0 }, records);
    return answer;
  }

  /** If a log is larger than the entire cache, the prefix that fits is kept. */
  #keep(task: string, { logId, records, bytes }: Prefix, rest: readonly StepRecord[]): void {
    const kept = records.slice();
    for (const record of rest) {
      const more = recordBytes + record.name.length + record.value.length;
      if (bytes + more > this.#bytesMax) break;
      bytes += more;
      kept.push(record);
    }
    this.#drop(task);
    for (const oldest of this.#entries.keys()) {
      if (this.#bytes + bytes <= this.#bytesMax) break;
      this.#drop(oldest);
    }
    this.#entries.set(task, { logId, records: kept, bytes, timer: this.#dropLater(task) });
    this.#bytes += bytes;
  }

  #dropLater(task: string): NodeJS.Timeout {
    const drop = () => this.#drop(task);
    return this.#outsideAttempts(() => setTimeout(drop, limits.stepCacheMs).unref());
  }

  #drop(task: string): void {
    const entry = this.#entries.get(task);
    if (!entry) return;
    clearTimeout(entry.timer);
    this.#entries.delete(task);
    this.#bytes -= entry.bytes;
  }
}
