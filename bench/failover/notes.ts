/** Follows the file in which user code (tasks.ts) records its starts and ends. */
import { closeSync, openSync, readSync } from "node:fs";

export interface Start {
  /** "job/task" */
  readonly task: string;
  readonly attempt: number;
  readonly worker: string;
  /** The journal index of the assignment, which shows which leader made it. */
  readonly fence: number;
  /** A time from `monotonicMs`. */
  readonly at: number;
  endedAt: number | undefined;
}

const chunkBytes = 256 * 1024;

export class Notes implements Disposable {
  /** In the order written. */
  readonly starts: Start[] = [];
  readonly #running = new Map<string, Start>();
  readonly #file: number;
  readonly #chunk = Buffer.allocUnsafe(chunkBytes);
  #rest = "";

  constructor(path: string) {
    this.#file = openSync(path, "a+");
  }

  /** Reads what was written since the last time. */
  read(): void {
    for (;;) {
      const count = readSync(this.#file, this.#chunk, 0, chunkBytes, null);
      if (count === 0) return;
      const lines = (this.#rest + this.#chunk.toString("latin1", 0, count)).split("\n");
      this.#rest = lines.pop() ?? "";
      for (const line of lines) this.#take(line);
    }
  }

  /** Attempts that have begun and not ended, at the time of the last read. */
  running(): Start[] {
    return [...this.#running.values()];
  }

  /** Forgets the running attempts of a dead worker. */
  forget(worker: string): void {
    for (const [key, start] of this.#running)
      if (start.worker === worker) this.#running.delete(key);
  }

  [Symbol.dispose](): void {
    closeSync(this.#file);
  }

  #take(line: string): void {
    const [what, task = "", attempt = "", worker = "", fence = "", at = ""] = line.split(" ");
    const key = `${task} ${attempt} ${worker}`;
    if (what === "start") {
      const start: Start = {
        task,
        attempt: Number(attempt),
        worker,
        fence: Number(fence),
        at: Number(at),
        endedAt: undefined,
      };
      this.starts.push(start);
      this.#running.set(key, start);
      return;
    }
    const start = this.#running.get(key);
    if (start) start.endedAt = Number(at);
    this.#running.delete(key);
  }
}
