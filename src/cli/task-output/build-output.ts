// Reduces the build of an environment to one line per layer. The installer's output is held back, and is printed only if
// the attempt ends before its layer is ready.

import { buildMarks } from "../../protocol/compute/build-marks.ts";
import { visibleLines } from "../../text/visible-text.ts";
import type { Cli } from "../invocation/cli.ts";
import type { LogRecord } from "../../protocol/log-record.ts";

/** Skein's recipes begin their warnings like this. */
const warningStart = "skein: ";
const progressBytesMax = 1_024;

export class BuildOutput {
  readonly #cli: Cli;
  readonly #write: (record: LogRecord) => Promise<void>;
  /** The buffered output of the current build. It is bounded by the log size limit. */
  #held: Uint8Array[] | undefined;
  /** The task itself has begun to print, so no later output is treated as a build marker. */
  #isOver = false;

  constructor(cli: Cli, write: (record: LogRecord) => Promise<void>) {
    this.#cli = cli;
    this.#write = write;
  }

  async push(record: LogRecord & { readonly missing?: boolean }): Promise<void> {
    if (this.#isOver) return this.#write(record);
    const { stream, bytes, missing } = record;
    // A build prints only to stderr. After a gap in the log, its end marker may never arrive.
    if (stream === "stderr" && !missing) {
      if (hasMark(bytes, buildMarks.begin)) return this.#begin(bytes);
      if (this.#held && hasMark(bytes, buildMarks.end)) return this.#discard();
      if (this.#held?.push(bytes)) return this.#showProgress(bytes);
    }
    await this.end();
    await this.#write(record);
  }

  /** Call this at the end of the attempt's log. */
  async end(): Promise<void> {
    this.#isOver = true;
    const bytes = this.#take();
    if (bytes.length > 0) await this.#write({ stream: "stderr", bytes });
  }

  async #begin(note: Uint8Array): Promise<void> {
    this.#held ??= [];
    await this.#write({ stream: "stderr", bytes: note.subarray(buildMarks.begin.length) });
  }

  async #discard(): Promise<void> {
    const lines = this.#take().toString().split("\n");
    for (const line of lines.filter((one) => one.startsWith(warningStart)))
      await this.#write({ stream: "stderr", bytes: Buffer.from(`${line}\n`) });
  }

  #showProgress(bytes: Uint8Array): void {
    if (!this.#cli.canShowProgress) return;
    const text = visibleLines(Buffer.from(bytes.subarray(-progressBytesMax)).toString());
    const last = text.split("\n").findLast((line) => line.trim() !== "");
    if (last !== undefined) this.#cli.progress(this.#cli.err.dim(last.replace(/\s+/g, " ")));
  }

  #take(): Buffer {
    const held = this.#held;
    this.#held = undefined;
    if (held) this.#cli.progress("");
    return Buffer.concat(held ?? []);
  }
}

function hasMark(bytes: Uint8Array, mark: string): boolean {
  return Buffer.from(bytes.subarray(0, mark.length)).toString() === mark;
}
