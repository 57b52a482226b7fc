// The pending requests of the function: the calls of Skein between steps whose values are not recorded, such as
// `ctx.put`, an enqueue, the result of a job or the next item of a stream.
//
// A replay sends them again, and then they end in any order. So the function gets them one per turn, and a note records
// the position of each one that was concurrent with anything else. A replay follows the notes, so that the same request
// wins each race (Q10). It waits only for requests that it has made, so a deploy need not declare a removed one.

import type { CallTable } from "./call-table.ts";
import type { NumberedRecord, StepLog } from "./step-log.ts";
import type { StepHost } from "./step-port.ts";
import type { StepRecorder } from "./step-recorder.ts";
import type { StepRoom } from "./step-room.ts";
import type { Turns } from "./turns.ts";
import type { UnrecordedCalls } from "./unrecorded-calls.ts";

interface RequestsOptions {
  readonly host: StepHost;
  readonly log: StepLog;
  readonly calls: CallTable;
  readonly turns: Turns;
  readonly room: StepRoom;
  readonly recorder: StepRecorder;
  readonly unrecorded: UnrecordedCalls;
}

interface Request {
  readonly name: string | undefined;
  /** The submit or the enqueue in the history that it belongs to. */
  readonly effect: string | undefined;
  /** The argument says whether the function may make calls afterward. */
  readonly deliver: (mayContinue: boolean) => void;
  note?: NumberedRecord;
}

export class Requests {
  readonly #o: RequestsOptions;
  /** The requests whose notes have not been looked up, because the log may not have been read yet. */
  #fresh: Request[] = [];
  /** The undelivered requests that have a note, in the order of those notes. */
  readonly #noted: Request[] = [];
  /** The undelivered requests that have ended, in that order. */
  readonly #ended = new Set<Request>();
  /** The effects that have no record, because an earlier release has made them. */
  readonly earlierEffects = new Set<string>();
  #isOrdered = true;

  constructor(options: RequestsOptions) {
    this.#o = options;
  }

  /** The number of requests that only await their turns. */
  get endedCount(): number {
    return this.#ended.size;
  }

  /** Resolves in the request's turn, to whether the function may make calls then. The arguments are as in `StepRun.inOrder`. */
  add(promise: Promise<unknown>, name: string | undefined, effect?: string): Promise<boolean> {
    const { host, log, turns } = this.#o;
    const { promise: turn, resolve: deliver } = Promise.withResolvers<boolean>();
    const request: Request = { name, effect, deliver };
    if (host.hasHistory && this.#isOrdered) {
      this.#fresh.push(request);
      if (log.inherited === undefined) void turns.during(() => log.open());
    }
    const end = () => {
      if (!this.#isOrdered) return deliver(true);
      this.#ended.add(request);
      turns.soon();
    };
    promise.then(end, end);
    return turn;
  }

  /**
   * Delivers the next request if it has ended. `next` is the position of the outcome that the function would get
   * otherwise. Returns false if that outcome comes first, or if no request is due.
   */
  advance(next: number | undefined): boolean {
    const { host, log, calls, turns, room, recorder, unrecorded } = this.#o;
    if (!this.#isOrdered) return false;
    if (this.#fresh.length > 0) {
      if (log.inherited === undefined) return false;
      this.#findNotes();
    }
    const request = this.#noted[0] ?? this.#ended.values().next().value;
    if (!request) return false;
    const { name, note } = request;
    const after = note?.call?.after ?? log.inherited ?? 0;
    if ((next ?? Infinity) <= after || calls.isOvertaken({ n: after + 1 })) return false;
    if (!this.#ended.delete(request)) return true;
    const others = host.bursts.requests - 1 + calls.waiting.size + calls.begun.size;
    const isAlone = others === 0 && !unrecorded.isPending;
    if (note) {
      this.#noted.shift();
      room.takeRequest();
    } else if (name && !isAlone && room.takeRequest()) recorder.noteRequest(name);
    // No note can order a request without a name. If it may have won a race, it counts as a foreign await.
    request.deliver(isAlone || name !== undefined);
    turns.soon();
    return true;
  }

  /** Call this when no further call can begin. */
  stopOrdering(): void {
    this.#isOrdered = false;
    for (const { deliver } of this.#ended) deliver(true);
    this.#ended.clear();
  }

  #findNotes(): void {
    for (const request of this.#fresh) {
      const note = request.name && this.#o.log.note("request", request.name);
      if (!note || this.#isRepeatedAfter(note, request)) continue;
      request.note = note;
      const before = this.#noted.findLastIndex((other) => (other.note?.n ?? 0) < note.n);
      this.#noted.splice(before + 1, 0, request);
    }
    this.#fresh = [];
  }

  /** A manual retry may have discarded the record of an effect, which then waits for the rest of the replay. */
  #isRepeatedAfter(note: NumberedRecord, { effect }: Request): boolean {
    if (effect === undefined) return false;
    const record = this.#o.log.note("effect", effect);
    return record ? record.n > note.n : !this.earlierEffects.has(effect);
  }
}
