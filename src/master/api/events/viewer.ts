// One reader of the event stream. While it is caught up, it gets the chunks that are pushed to all readers.
// Otherwise it reads the archive at its own pace until it catches up (E1).

import type { Clock } from "../../../lib/clock.ts";
import type { Position } from "../../../protocol/outcome-stream.ts";
import { limits } from "../../../protocol/limits.ts";
import type { Archive } from "../../storage/archive/archive.ts";
import { isBefore } from "../../storage/archive/timeline/timeline-order.ts";
import { ReaderGone, type BodyStream } from "../http/body-stream.ts";
import { chunkOf, reset, restOf, type Chunk } from "./messages.ts";
import type { Subscriptions } from "./topics.ts";

export interface ViewerOptions {
  readonly clock: Clock;
  readonly body: BodyStream;
  readonly wanted: Subscriptions;
  readonly archive: Pick<Archive, "timelineAfter" | "added">;
  /** The position of the shared push, if there is one. */
  readonly pushed: () => Position | undefined;
  /** Returns the latest values of the reader's topics, after it has missed some. */
  readonly values: () => Promise<readonly Buffer[]>;
  readonly failed: (error: unknown) => void;
}

const pageRows = 500;
/** A reader with a larger backlog gets no latest values, because they would be stale on arrival. */
const valuesBytesMax = 64 * 1024;

export class Viewer {
  readonly wanted: Subscriptions;
  readonly #o: ViewerOptions;
  #at: Position;
  #reading = false;
  #missed = false;
  #tookAt: number;

  constructor(options: ViewerOptions, at: Position) {
    this.#o = options;
    this.#tookAt = options.clock.now();
    this.wanted = options.wanted;
    this.#at = at;
  }

  /** The position up to which all rows were sent. */
  get at(): Position {
    return this.#at;
  }

  get over(): boolean {
    return this.#o.body.over;
  }

  /** Catches up from the archive, then follows the shared push. */
  proceed(): void {
    if (this.#reading || this.over || !this.wanted.topics.has("timeline")) return;
    this.#reading = true;
    this.#read()
      .catch((error: unknown) => this.#ended(error))
      .finally(() => {
        this.#reading = false;
      });
  }

  async #read(): Promise<void> {
    const { body, archive, pushed } = this.#o;
    if (body.waiting > limits.readerBytesMax) await body.drained();
    this.#takes();
    for (;;) {
      const { rows, through, floor } = await archive.timelineAfter(this.#at, pageRows);
      if (body.over) return;
      if (isBefore(this.#at, floor)) {
        this.#at = through.index > floor.index ? through : floor;
        const why = "The timeline was pruned past this position, so some rows are missing.";
        await body.write(reset({ why, index: archive.added }, this.#at));
        continue;
      }
      const chunk = chunkOf(this.#at, through, rows);
      this.#at = through;
      await body.write(chunk.bytes);
      this.#takes();
      const behind = isBefore(this.#at, pushed() ?? this.#at);
      // This check and the end of `#reading` share one turn, so no pushed chunk can fall between them.
      if (rows.length < pageRows && !behind) break;
    }
    this.#reading = false;
  }

  /** Receives a chunk of the shared push. */
  chunk(chunk: Chunk): void {
    if (this.#reading || this.over || !this.wanted.topics.has("timeline")) return;
    const tooMuch = this.#o.body.waiting > limits.readerBytesMax;
    if (tooMuch || isBefore(this.#at, chunk.from)) return this.proceed();
    const rest = restOf(chunk, this.#at);
    if (isBefore(this.#at, chunk.to)) this.#at = chunk.to;
    this.push(rest);
  }

  /** Sends a latest value. A slow reader skips it and gets a newer one later. */
  value(bytes: Buffer): void {
    if (this.over) return;
    if (this.#missed) return;
    if (this.#o.body.waiting <= valuesBytesMax) return this.push(bytes);
    this.#missed = true;
    this.#catchUp().catch((error: unknown) => this.#ended(error));
  }

  async #catchUp(): Promise<void> {
    const { body, values } = this.#o;
    while (body.waiting > valuesBytesMax) await body.drained();
    this.#missed = false;
    for (const bytes of await values()) this.push(bytes);
  }

  /** Sends a heartbeat unless the reader has a large backlog. Disconnects a reader that is stuck. */
  tick(bytes: Buffer): void {
    if (this.over) return;
    if (this.#o.body.waiting === 0) this.#takes();
    else if (this.#o.clock.now() - this.#tookAt > limits.viewerStuckMs) return this.#o.body.stop();
    if (this.#o.body.waiting <= valuesBytesMax) this.push(bytes);
  }

  #takes(): void {
    this.#tookAt = this.#o.clock.now();
  }

  push(bytes: Buffer): void {
    if (!this.over) this.#o.body.push(bytes);
  }

  #ended(error: unknown): void {
    if (error instanceof ReaderGone) return;
    this.#o.failed(error);
    this.#o.body.stop();
  }
}
