// A log store that uses real segments but no thread.

import type { Clock } from "../../../lib/clock.ts";
import { givenLines, jobLines } from "./job-lines.ts";
import type { LogStore } from "./log-store.ts";
import { LogSegments } from "./log-segments.ts";
import { tailStart } from "./log-tail.ts";

export class InlineLogs implements LogStore {
  readonly #dir: string;
  readonly #clock: Clock;
  #opened: LogSegments | undefined;
  waitingBytes = 0;

  constructor(dir: string, clock: Clock) {
    this.#dir = dir;
    this.#clock = clock;
  }

  get segments(): LogSegments {
    return (this.#opened ??= new LogSegments(this.#dir, 1 << 20));
  }

  add: LogStore["add"] = async (body) => ({
    pieces: this.segments.add(body, this.#clock.wall()),
  });
  read: LogStore["read"] = async (ask) => this.segments.read(ask);
  extent: LogStore["extent"] = async (ask) => this.segments.extent(ask);
  tailStart: LogStore["tailStart"] = async (ask) => tailStart(this.segments, ask);
  lines: LogStore["lines"] = async (ask) => jobLines(this.segments, ask);
  given: LogStore["given"] = async (ask) => givenLines(this.segments, ask);
  prune: LogStore["prune"] = async () => this.segments.prune({ before: 0, bytesMax: Infinity });
  usage: LogStore["usage"] = async () => ({ segments: 1, bytes: this.segments.bytes });

  async [Symbol.asyncDispose](): Promise<void> {
    this.#opened?.close();
  }
}
