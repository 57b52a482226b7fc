// Writes a record for each of many jobs when it ends, so that a slow job delays no other (E3).
//
// - The records of one batch leave in one write.
// - The stream outlives its response if a later request takes it over. A client thus adds jobs to its wait, and
//   needs no further connection.
// - It may end before its jobs do, because the client asks again. So it simply ends when the master stops, or
//   has rebuilt its state.

import type { FastifyReply } from "fastify";
import type { Job } from "../../../core/state.ts";
import { asError } from "../../../lib/as-error.ts";
import type { CancelTimer } from "../../../lib/clock.ts";
import { onInterval } from "../../../lib/deadline.ts";
import { SkeinError, toProblem } from "../../../protocol/errors.ts";
import { pulsedLinesType, pulseMs } from "../../../protocol/headers/own-headers.ts";
import type { NamedWait, WaitRecord } from "../../../protocol/wait-records.ts";
import { limits } from "../../../protocol/limits.ts";
import type { EndState } from "../../../protocol/model.ts";
import type { LineSink } from "../http/body-stream.ts";
import type { answered, ApiContext, StreamLines } from "../http/handler.ts";
import { pulseHeaders, streamResponse } from "../http/stream-response.ts";
import { smallOutcomes } from "./small-outcomes.ts";
import { viewOfRow } from "./view.ts";
import { parkedNotice } from "./parked-notice.ts";

interface Reader {
  readonly body: LineSink;
  /** Ends its response. */
  readonly done: () => void;
}

interface EndedJob {
  readonly id: string;
  readonly number: number;
  readonly state: EndState;
  readonly tasks: number;
}

interface PendingResult {
  readonly callerId: string;
  readonly read: () => Promise<WaitRecord>;
}

/** A full stream is not taken over, so the client opens another one. */
const jobsMax = 100 * limits.waitJobsMax;
/** Results that are read at the same time. */
const resultReadsMax = 16;
const headers = { "cache-control": "no-store", "x-accel-buffering": "no" };

export function linesOverHttp(context: ApiContext, reply: FastifyReply, status = 200): StreamLines {
  const options = {
    reply,
    status,
    type: "application/x-ndjson",
    headers,
    whenStopped: "end",
  } as const;
  if (reply.request.headers.accept !== pulsedLinesType)
    return (produce) => streamResponse(context, options, produce);
  const pulsed = { ...options, headers: { ...headers, ...pulseHeaders } };
  return (produce) => streamResponse(context, pulsed, (body) => produce(withPulses(context, body)));
}

/** Sends heartbeats until the response is over. */
export function withPulses({ clock }: ApiContext, body: LineSink): LineSink {
  const heartbeat = () => {
    if (body.waiting === 0) body.pushText(" ");
  };
  body.onStop(onInterval(clock, pulseMs, heartbeat));
  return body;
}

export class EndStream {
  readonly #context: ApiContext;
  /** The jobs that have not ended, each with the function that stops listening. */
  readonly #listening = new Map<number | string, () => void>();
  /** The reads of the archive that are under way. */
  #reads = 0;
  /** The results that are due, but whose read has not begun. */
  readonly #queued = new Set<PendingResult>();
  readonly #reading = new Set<PendingResult>();
  /** The body that the queued results wait for. */
  #draining: LineSink | undefined;
  #text = "";
  #reader: Reader | undefined;
  #cancelTimer: CancelTimer | undefined;
  #isOver = false;

  constructor(context: ApiContext) {
    this.#context = context;
  }

  /**
   * Whether a request that adds these named jobs may take the stream over. A retry inherits the caller's id, so a
   * pending result for one of them may be that of a replaced job, and must not appear in the new response.
   */
  mayTakeOver(named: readonly NamedWait[]): boolean {
    if (this.#isOver || this.#listening.size + this.#queued.size >= jobsMax) return false;
    const ids = new Set(named.map(({ id }) => id));
    return ![...this.#reading, ...this.#queued].some(({ callerId }) => ids.has(callerId));
  }

  say(record: WaitRecord): void {
    if (this.#text === "") queueMicrotask(this.#flush);
    this.#text += `${JSON.stringify(record)}\n`;
  }

  /** Call it only while the state is durable, or for a job that is retired. */
  follow(id: string): void {
    const { master } = this.#context;
    const job = master.loop.peek(({ jobs, jobNumbers }) => jobs.get(jobNumbers.get(id) ?? 0));
    if (!job) return this.#read(id, this.#findRetired(id));
    const { number, ended } = job;
    if (ended !== "") return this.#writeEnded({ id, number, state: ended, tasks: job.tasks.count });
    // Only an open job grows. Any other may be packed, and the wait must not keep its input in memory.
    const growing = job.open ? job : { tasks: { count: job.tasks.count } };
    this.#listen(number, job, id, (state) =>
      this.#writeEnded({ id, number, state, tasks: growing.tasks.count }),
    );
  }

  /**
   * Writes the record that `read` returns, once the job has ended, or immediately if the job is not in the state.
   * As with `follow`, the state must be durable, or the job retired.
   */
  followResult(
    wait: NamedWait,
    number: number | undefined,
    read: (ended: EndState | undefined) => Promise<WaitRecord>,
  ): void {
    const notify = (ended: EndState | undefined) => {
      if (this.#queued.size === 0) queueMicrotask(this.#flush);
      this.#queued.add({ callerId: wait.id, read: () => read(ended) });
    };
    const job = this.#context.master.loop.peek(({ jobs }) => jobs.get(number ?? 0));
    if (job?.ended === "") this.#listen(`result ${job.number}`, job, wait, notify);
    else notify(job?.ended);
  }

  /** Writes to this response from now on, and ends the one before. The first call sets how long jobs may take. */
  answer(streamLines: StreamLines, ms: number, first?: WaitRecord): Promise<typeof answered> {
    const answering = streamLines((body) => {
      if (first) this.#text = `${JSON.stringify(first)}\n${this.#text}`;
      return new Promise((done) => this.#turnTo({ body, done }));
    });
    // There is no reader if the request has timed out.
    if (ms === 0 || !this.#reader) this.stop();
    else if (!this.#isOver) this.#cancelTimer ??= this.#context.clock.after(ms, this.stop);
    this.#flush();
    return answering;
  }

  /** Waits for no more ends. */
  readonly stop = (): void => {
    this.#isOver = true;
    this.#cancelTimer?.();
    if (this.#listening.size === 0 && this.#queued.size === 0) return;
    for (const stop of this.#listening.values()) stop();
    queueMicrotask(this.#flush);
  };

  #listen(
    key: number | string,
    job: Job,
    asked: string | NamedWait,
    onEnd: (state: EndState) => void,
  ): void {
    if (this.#isOver) return;
    const { master, watch } = this.#context;
    const { number } = job;
    const onParking = () => {
      const parked = parkedNotice(master, number);
      if (parked) this.say({ kind: "parked", job: asked, parked });
    };
    onParking();
    if (this.#listening.has(key)) return;
    const release = job.open ? watch.hold(job.number) : undefined;
    const stop = () => {
      this.#listening.delete(key);
      unlisten();
      release?.();
    };
    const unlisten = master.hub.listen(job.number, {
      onEnd: (_at, state) => {
        stop();
        onEnd(state);
      },
      onParking,
      onMissed: this.stop,
    });
    this.#listening.set(key, stop);
  }

  #isBehind(): boolean {
    return this.#text.length + (this.#reader?.body.waiting ?? 0) >= limits.readerBytesMax;
  }

  #turnTo(reader: Reader): void {
    this.#reader?.done();
    this.#reader = reader;
    reader.body.onStop(() => {
      reader.done();
      if (this.#reader === reader) this.stop();
    });
  }

  readonly #flush = (): void => {
    if (!this.#reader) return;
    const { body, done } = this.#reader;
    if (this.#text !== "" && !body.over) body.pushText(this.#text);
    this.#text = "";
    this.#readResults(body);
    if (this.#listening.size > 0 || this.#queued.size > 0 || this.#reads > 0) return;
    this.stop();
    done();
  };

  /** Reads the queued results at the pace of the reader (E1). */
  #readResults(body: LineSink): void {
    // The client asks again for the remaining jobs.
    if (body.over || (this.#isOver && this.#isBehind())) this.#queued.clear();
    for (const result of this.#queued) {
      if (this.#reading.size === resultReadsMax) return;
      if (this.#isBehind()) return this.#flushWhenDrained(body);
      this.#queued.delete(result);
      this.#reading.add(result);
      const writing = result.read().then((record) => this.say(record));
      const next = () => {
        this.#reading.delete(result);
        this.#flush();
      };
      this.#read("", writing.finally(next));
    }
  }

  #flushWhenDrained(body: LineSink): void {
    if (this.#draining === body) return;
    this.#draining = body;
    const resume = () => {
      if (this.#draining === body) this.#draining = undefined;
      this.#flush();
    };
    // If the reader has gone, the flush discards the queue or continues with the next reader.
    void body.drained().then(resume, resume);
  }

  async #findRetired(id: string): Promise<void> {
    const [row] = await this.#context.master.archive.job(id);
    if (!row?.state) throw new SkeinError("not_found", `There is no job ${id}.`);
    this.#writeEnded({ id, number: row.number, state: row.state, tasks: viewOfRow(row).tasks });
  }

  #writeEnded({ id, number, state, tasks }: EndedJob): void {
    const say = (outcome: string | undefined) => {
      // A reader that has fallen behind fetches the outcomes at its own pace (E1).
      const fits = outcome !== undefined && !this.#isBehind();
      this.say(fits ? { kind: "ended", id, state, outcome } : { kind: "ended", id, state });
    };
    const found = smallOutcomes(this.#context.master, number, tasks);
    if (found instanceof Promise) this.#read(id, found.then(say));
    else say(found);
  }

  #read(id: string, reading: Promise<void>): void {
    this.#reads++;
    void reading
      .catch((error: unknown) => {
        const known =
          error instanceof SkeinError ? error : new SkeinError("internal", asError(error).message);
        this.say({ kind: "dropped", id, problem: toProblem(known) });
      })
      .finally(() => {
        if (--this.#reads === 0) this.#flush();
      });
  }
}
