// The pending requests of `ctx.skein` outside steps: the submits, and the waits for their children.
//
// A replay sends them again, and then they end in any order. So the function gets them one per turn, and a note records
// the position of each one that was concurrent with anything else. A replay follows the notes, so that the same request
// wins each race (Q10). It waits only for requests that it has made, so a deploy need not declare a removed one.

import { limits } from "../../protocol/limits.ts";
import type { CallTable } from "./call-table.ts";
import { digestIn } from "./effect-names.ts";
import type { NumberedRecord, StepLog } from "./step-log.ts";
import type { StepHost } from "./step-port.ts";
import type { StepRecorder } from "./step-recorder.ts";
import type { Turns } from "./turns.ts";
import type { UnrecordedCalls } from "./unrecorded-calls.ts";

interface ChildRequestsOptions {
  readonly host: StepHost;
  readonly log: StepLog;
  readonly calls: CallTable;
  readonly turns: Turns;
  readonly recorder: StepRecorder;
  readonly unrecorded: UnrecordedCalls;
}

interface Request {
  /** The name under which the history has the child's submit. */
  readonly effect: string;
  readonly name: string;
  note?: NumberedRecord;
  /** Set once the request has ended. */
  deliver?: () => void;
}

export class ChildRequests {
  readonly #o: ChildRequestsOptions;
  readonly #ranks = new Map<string, number>();
  /** The requests whose notes have not been looked up, because the log may not have been read yet. */
  #fresh: Request[] = [];
  /** The undelivered requests that have a note, in the order of those notes. */
  readonly #noted: Request[] = [];
  /** The undelivered requests that have ended, in that order. */
  readonly #ended = new Set<Request>();
  #noteCount = 0;
  #isOrdered = true;

  constructor(options: ChildRequestsOptions) {
    this.#o = options;
  }

  /** The number of requests that only await their turns. */
  get endedCount(): number {
    return this.#ended.size;
  }

  /** Settles as the promise does, but in its turn. */
  add<T>(promise: Promise<T>, effect: string, method: string): Promise<T> {
    const key = `skein.request/${digestIn(effect)}.${method}`;
    const rank = this.#ranks.get(key) ?? 0;
    this.#ranks.set(key, rank + 1);
    const request: Request = { effect, name: `${key}.${rank}` };
    if (this.#o.host.hasHistory) this.#fresh.push(request);
    return promise.finally(() => {
      if (!this.#isOrdered) return undefined;
      const { promise: turn, resolve } = Promise.withResolvers<void>();
      request.deliver = resolve;
      this.#ended.add(request);
      this.#o.turns.soon();
      return turn;
    });
  }

  /**
   * Delivers the next request if it has ended. `next` is the position of the outcome that the function would get
   * otherwise. Returns false if that outcome comes first, or if no request is due.
   */
  advance(next: number | undefined): boolean {
    const { host, log, calls, turns, recorder, unrecorded } = this.#o;
    if (!this.#isOrdered) return false;
    if (this.#fresh.length > 0 && log.inherited !== undefined) this.#findNotes();
    const request = this.#noted[0] ?? this.#ended.values().next().value;
    if (!request) return false;
    const after = request.note?.call?.after ?? log.inherited ?? 0;
    if ((next ?? Infinity) <= after || calls.isOvertaken({ n: after + 1 })) return false;
    if (!request.deliver) return true;
    const others = host.bursts.requests - 1 + calls.waiting.size + calls.begun.size;
    if (request.note) this.#noted.shift();
    else if ((others > 0 || unrecorded.isPending) && this.#noteCount++ < limits.stepsMax)
      recorder.noteRequest(request.name);
    this.#ended.delete(request);
    request.deliver();
    turns.soon();
    return true;
  }

  /** Call this when no further call can begin. */
  stopOrdering(): void {
    this.#isOrdered = false;
    for (const { deliver } of this.#ended) deliver?.();
    this.#ended.clear();
  }

  #findNotes(): void {
    const { log } = this.#o;
    for (const request of this.#fresh) {
      const note = log.note("request", request.name);
      // A manual retry may have discarded the submit's record. That submit then waits for the rest of the replay.
      if (!note || (log.note("effect", request.effect)?.n ?? Infinity) > note.n) continue;
      request.note = note;
      this.#noteCount++;
      const before = this.#noted.findLastIndex((other) => (other.note?.n ?? 0) < note.n);
      this.#noted.splice(before + 1, 0, request);
    }
    this.#fresh = [];
  }
}
