// Writes a log that has a file of its own, <dataDir>/logs/<job>/<task>.<attempt>.log, or the parts of a rolling
// log (log-parts.ts). The file is open only during a write, and holds only complete records.

import { mkdir, rm, truncate } from "node:fs/promises";
import { dirname, join } from "node:path";
import { rollSteps } from "../../protocol/log-push.ts";
import { type AttemptAddress, logFile } from "./log-address.ts";
import { partsFolder } from "./log-parts.ts";

type Append = (file: string, bytes: Uint8Array) => Promise<void>;

export class OwnFile {
  /** The file, or the folder of a rolling log. */
  readonly path: string;
  /** The positions at which the parts of a rolling log begin. */
  readonly #starts: number[] | undefined;
  #end = 0;
  /**
   * The file may have stale bytes beyond the log's end, from a failed write or from before the cluster was restored.
   */
  #isUnsure = true;

  constructor(folder: string, address: AttemptAddress) {
    const file = logFile(folder, address);
    this.path = address.rolls ? partsFolder(file) : file;
    this.#starts = address.rolls && [0];
  }

  /** Begins a new part of a rolling log if the last is full, and removes the oldest. Returns whether it did. */
  async roll(bytesMax: number): Promise<boolean> {
    const starts = this.#starts;
    if (!starts || this.#isUnsure) return false;
    if (this.#end - (starts.at(-1) ?? 0) < bytesMax / rollSteps) return false;
    starts.push(this.#end);
    while (this.#end - (starts[1] ?? this.#end) >= bytesMax) {
      await rm(join(this.path, String(starts.shift())), { force: true });
    }
    return true;
  }

  /** Writes all bytes or none. */
  async append(bytes: Uint8Array, append: Append): Promise<void> {
    const file = this.#starts ? join(this.path, String(this.#starts.at(-1))) : this.path;
    try {
      if (this.#isUnsure) await this.#rollBack(file);
      await append(file, bytes).catch(async (error: unknown) => {
        unlessMissing(error);
        await mkdir(dirname(file), { recursive: true });
        await append(file, bytes);
      });
    } catch (error) {
      this.#isUnsure = true;
      await this.#rollBack(file).catch(() => {}); // The next write tries it again.
      throw error;
    }
    this.#isUnsure = false;
    this.#end += bytes.length;
  }

  /**
   * Removes a partial record. An empty file is deleted, because it would hide the part of the log that is in the
   * segments.
   */
  async #rollBack(file: string): Promise<void> {
    const size = this.#end - (this.#starts?.at(-1) ?? 0);
    await (size === 0 ? rm(file) : truncate(file, size)).catch(unlessMissing);
  }
}

function unlessMissing(error: unknown): void {
  if ((error as NodeJS.ErrnoException).code !== "ENOENT") throw error;
}
