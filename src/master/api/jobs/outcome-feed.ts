// Yields a job's outcome blocks after a position: first from the archive at the reader's pace, then live from
// the hub (E1). The feed subscribes before it reads, and buffers live blocks meanwhile. If the buffer
// overflows, the feed drops it and returns to the archive. So every block is delivered once.

import { limits } from "../../../protocol/limits.ts";
import type { EndState } from "../../../protocol/model.ts";
import type { Position } from "../../../protocol/outcome-stream.ts";
import type { RecordedBlock } from "../../storage/archive/archive.ts";
import { isBefore } from "../../storage/archive/timeline/timeline-order.ts";
import type { Master } from "../../wiring/parts.ts";
import { jobIsGone } from "../../storage/store-error.ts";

export type FeedItem =
  | { readonly kind: "blocks"; readonly blocks: readonly RecordedBlock[] }
  | { readonly kind: "end"; readonly at: Position; readonly state: EndState }
  /** The feed has caught up and `follow` is off, or it was stopped. */
  | { readonly kind: "idle" };

export interface FeedOptions {
  readonly master: Pick<Master, "archive" | "hub">;
  readonly job: number;
  readonly after: Position;
  readonly follow: boolean;
  /** If this returns true, the feed is idle instead of waiting. */
  readonly isStuck?: (() => boolean) | undefined;
  /** Called before the feed waits for more blocks. */
  readonly onWait: () => void;
}

const pageBytes = 512 * 1024;

export class OutcomeFeed {
  readonly #o: FeedOptions;
  readonly #unlisten: () => void;
  #at: Position;
  #behind = true;
  #waiting: RecordedBlock[] = [];
  #waitingBytes = 0;
  #dropped = false;
  #end: { readonly at: Position; readonly state: EndState } | undefined;
  #wake = () => {};
  #stopped = false;
  #isDeleted = false;
  #hasCheckedEnd = false;

  constructor(options: FeedOptions) {
    this.#o = options;
    this.#at = options.after;
    this.#unlisten = options.master.hub.listen(options.job, {
      onBlock: (at, block) => this.#take(at, block),
      onEnd: (at, state) => {
        this.#end = { at, state };
        this.#wake();
      },
      onDeleted: () => {
        this.#isDeleted = true;
      },
      onParking: () => this.#wake(),
      onMissed: () => {
        this.#dropped = true;
        this.#hasCheckedEnd = false;
        this.#wake();
      },
    });
  }

  /** Returns the next item, or `idle` after `stop`. */
  async next(): Promise<FeedItem> {
    while (!this.#stopped) {
      if (!this.#hasCheckedEnd) await this.#checkForEnd();
      const behind = this.#behind;
      const blocks = behind ? await this.#readOn() : this.#live();
      if (blocks.length > 0) return { kind: "blocks", blocks };
      // Blocks that were buffered during the archive read must be delivered before the job's end.
      if (behind || this.#behind) continue;
      if (this.#end) return { kind: "end", ...this.#end };
      if (!this.#o.follow || this.#o.isStuck?.()) break;
      this.#o.onWait();
      await new Promise<void>((resolve) => {
        this.#wake = resolve;
        if (this.#stopped) resolve();
      });
    }
    return { kind: "idle" };
  }

  stop(): void {
    this.#stopped = true;
    this.#unlisten();
    this.#wake();
  }

  /** Checks whether the job ended before this feed subscribed. The hub reports any later end. */
  async #checkForEnd(): Promise<void> {
    this.#hasCheckedEnd = true;
    const [row] = await this.#o.master.archive.job(this.#o.job);
    if (!row) throw jobIsGone();
    if (row.state === null || row.endedIndex === null) return;
    // The archive records only the batch of the end. No entry of the job follows the end in that batch.
    const n = this.#at.index === row.endedIndex ? this.#at.n : 0;
    this.#end ??= { at: { index: row.endedIndex, n }, state: row.state };
  }

  /** Reads a page from the archive. An empty page means that all later blocks come from the hub. */
  async #readOn(): Promise<readonly RecordedBlock[]> {
    if (this.#dropped) {
      this.#waiting = [];
      this.#waitingBytes = 0;
      this.#dropped = false;
    }
    const page = await this.#o.master.archive.blocks(this.#o.job, this.#at, pageBytes);
    // An empty page would be mistaken for the end of the outcomes.
    if (this.#isDeleted) throw jobIsGone();
    this.#advance(page);
    if (page.length === 0 && !this.#dropped) this.#behind = false;
    return page;
  }

  #live(): readonly RecordedBlock[] {
    if (this.#dropped) {
      this.#behind = true;
      return [];
    }
    const blocks = this.#waiting.filter((block) => isBefore(this.#at, block));
    this.#waiting = [];
    this.#waitingBytes = 0;
    this.#advance(blocks);
    return blocks;
  }

  #advance(blocks: readonly RecordedBlock[]): void {
    const last = blocks.at(-1);
    if (last) this.#at = { index: last.index, n: last.n };
  }

  #take(at: Position, block: Uint8Array): void {
    if (this.#dropped) return;
    this.#waitingBytes += block.length;
    if (this.#waitingBytes > limits.readerBytesMax) {
      this.#waiting = [];
      this.#dropped = true;
    } else this.#waiting.push({ index: at.index, n: at.n, block });
    this.#wake();
  }
}
