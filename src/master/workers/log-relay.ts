// Relays the logs of attempts from the worker that has them, over its session. Each request serves one
// reader, and nothing is stored here.

import type { LogChunk, LogRequest, SentMessage } from "../../protocol/messages.ts";

export interface LogAsk {
  readonly worker: number;
  readonly job: string;
  readonly task: number;
  readonly attempt: number;
  readonly stream: "stdout" | "stderr" | "both";
  readonly from: number;
  readonly follow: boolean;
}

export interface LogListener {
  /** Bytes of log records (see protocol/log-record.ts) from `offset`. */
  readonly onChunk: (offset: number, bytes: Uint8Array) => void;
  /** The log is complete, or `problem` explains why not. `away` means that the worker may reconnect. */
  readonly onEnd: (problem?: string, away?: boolean) => void;
}

interface LogSubscription {
  readonly worker: number;
  readonly listener: LogListener;
}

export class LogRelay {
  #next = 1;
  readonly #following = new Map<number, LogSubscription>();
  readonly #send: (worker: number, message: SentMessage) => boolean;

  constructor(send: (worker: number, message: SentMessage) => boolean) {
    this.#send = send;
  }

  /** Requests a log from the worker, and returns a function that cancels the request. */
  follow(ask: LogAsk, listener: LogListener): () => void {
    const request = this.#next++;
    const { worker, ...rest } = ask;
    const message: LogRequest = { kind: "logRequest", request, ...rest };
    this.#following.set(request, { worker, listener });
    if (!this.#send(worker, message)) {
      this.#end(request, "the worker that ran it is not connected", true);
    }
    return () => {
      if (this.#following.delete(request)) this.#send(worker, { kind: "logStop", request });
    };
  }

  chunk(worker: number, chunk: LogChunk): void {
    const following = this.#following.get(chunk.request);
    if (!following || following.worker !== worker) return;
    if (chunk.bytes.length > 0) following.listener.onChunk(chunk.offset, chunk.bytes);
    if (chunk.end) this.#end(chunk.request, chunk.problem);
  }

  /** Ends the requests to a worker whose session has closed. */
  gone(worker: number): void {
    for (const [request, following] of [...this.#following]) {
      if (following.worker === worker) this.#end(request, "the worker's session was lost", true);
    }
  }

  #end(request: number, problem?: string, away = false): void {
    const following = this.#following.get(request);
    this.#following.delete(request);
    following?.listener.onEnd(problem, away);
  }
}
