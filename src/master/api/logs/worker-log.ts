// Streams a log from its worker. If the reader falls behind, the transfer stops and resumes once the reader
// has caught up.

import type { ServerResponse } from "node:http";
import type { State } from "../../../core/state.ts";
import { limits } from "../../../protocol/limits.ts";
import { droppedText } from "../../../protocol/log-push.ts";
import { encodeLogMissing } from "../../../protocol/log-record.ts";
import type { LogAsk } from "../../workers/log-relay.ts";
import type { BodyStream } from "../http/body-stream.ts";
import type { ApiContext } from "../http/handler.ts";

export type ResponseEvents = Pick<ServerResponse, "on" | "off">;

/** The destination of a log's bytes: a response body, or a search in front of one. */
export type LogBody = Pick<BodyStream, "begin" | "onStop" | "write">;

/** Delivers one log in order, and pauses the worker once more than `readerBytesMax` is buffered. */
export class WorkerLog {
  readonly #context: ApiContext;
  readonly #ask: LogAsk;
  #next: number;
  #pieces: Uint8Array[] = [];
  #bytes = 0;
  #stop = () => {};
  #paused = false;
  #ended = false;
  #problem: string | undefined;
  #away = false;
  #wake = () => {};

  constructor(context: ApiContext, ask: LogAsk) {
    this.#context = context;
    this.#ask = ask;
    this.#next = ask.from;
    this.#follow();
  }

  /** Whether the transfer failed because the worker is not connected to this master. */
  get away(): boolean {
    return this.#away;
  }

  /** The offset after the last byte received. */
  get next(): number {
    return this.#next;
  }

  /** Waits for the worker's first reply. Returns the problem, or undefined if the log can be read. */
  async begun(response: ResponseEvents): Promise<string | undefined> {
    if (this.#pieces.length > 0 || this.#ended) return this.#problem;
    const gone = () => this.#end("the reader has disconnected");
    response.on("close", gone);
    // A followed attempt that prints nothing sends no first reply, so the wait needs a timeout.
    const { clock } = this.#context;
    const cancel = this.#ask.follow ? clock.after(firstWordMs, () => this.#wake()) : undefined;
    await this.#news();
    cancel?.();
    response.off("close", gone);
    return this.#pieces.length > 0 ? undefined : this.#problem;
  }

  /** Copies the log to `body`. Returns the reason if the copy is incomplete. */
  async copy(body: LogBody): Promise<string | undefined> {
    body.onStop(() => this.#end("the reader has disconnected"));
    for (;;) {
      const pieces = this.#pieces;
      this.#pieces = [];
      this.#bytes = 0;
      if (pieces.length > 0) await body.write(Buffer.concat(pieces));
      else if (this.#ended) return this.#problem;
      else if (this.#paused) this.#follow();
      else {
        body.begin();
        await this.#news();
      }
    }
  }

  #follow(): void {
    this.#paused = false;
    const ask = { ...this.#ask, from: this.#next };
    const stop = this.#context.master.logs.follow(ask, {
      onChunk: (offset, bytes) => this.#take(offset, bytes),
      onEnd: (problem, away) => this.#end(problem, away),
    });
    if (this.#ended) stop();
    else this.#stop = stop;
  }

  #take(offset: number, bytes: Uint8Array): void {
    // Only a replica's log skips positions, and its chunks are whole records.
    if (offset > this.#next) {
      this.#pieces.push(encodeLogMissing(offset, Buffer.from(`[skein] ${droppedText}\n`)));
    }
    this.#pieces.push(bytes);
    this.#bytes += bytes.length;
    this.#next = offset + bytes.length;
    if (this.#bytes > limits.readerBytesMax) this.#pause();
    this.#wake();
  }

  #pause(): void {
    this.#paused = true;
    this.#stop();
  }

  #end(problem?: string, away = false): void {
    if (this.#ended) return;
    this.#ended = true;
    this.#away = away;
    this.#problem = problem;
    this.#stop();
    this.#wake();
  }

  #news(): Promise<void> {
    if (this.#ended) return Promise.resolve();
    return new Promise((resolve) => {
      this.#wake = resolve;
    });
  }
}

const firstWordMs = 200;

/** Whether a worker that is not connected may reconnect. */
export function isComing(state: State, worker: number | undefined): boolean {
  const known = worker === undefined ? undefined : state.workers.get(worker);
  return known !== undefined && known.state !== "lost" && known.state !== "gone";
}

/** How long readers wait for a worker's last push. It includes a cancel's grace period. */
const lastPushMs = 10_000;

/**
 * Whether the last push may still come for output that ended at `endedWall`. A stream counts from its attempt's end.
 * A log may be followed from before that end, so it counts from the worker's goodbye.
 */
export function expectsLastPush(endedWall: number, wall: number): boolean {
  return Math.abs(wall - endedWall) <= lastPushMs;
}

/** A worker pushes its last output after its goodbye. */
export function hasJustLeft(state: State, worker: number | undefined, wall: number): boolean {
  const known = worker === undefined ? undefined : state.workers.get(worker);
  return known?.state === "gone" && expectsLastPush(known.changedWall, wall);
}
