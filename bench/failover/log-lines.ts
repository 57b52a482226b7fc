/** Collects the log lines of masters and workers. */
import type { ChildProcess } from "node:child_process";
import { createInterface } from "node:readline";

export interface LogLine {
  /** The process that wrote the line: m1, w2 … */
  readonly from: string;
  /** Wall clock, whole milliseconds. */
  readonly wall: number;
  readonly msg: string;
  readonly fields: Readonly<Record<string, unknown>>;
}

/** Enough for a round, which looks back only a few seconds. */
const linesMax = 5_000;

export class LogLines {
  #lines: LogLine[] = [];

  listen(from: string, child: ChildProcess): void {
    if (child.stderr)
      createInterface({ input: child.stderr }).on("line", (line) => this.#take(from, line));
  }

  /** The lines since a wall clock time, in order of arrival. */
  since(wall: number): LogLine[] {
    return this.#lines.filter((line) => line.wall >= wall);
  }

  #take(from: string, line: string): void {
    const fields = parse(line);
    if (!fields) return;
    this.#lines.push({
      from,
      wall: Date.parse(String(fields["ts"])),
      msg: String(fields["msg"]),
      fields,
    });
    if (this.#lines.length > 2 * linesMax) this.#lines = this.#lines.slice(-linesMax);
  }
}

function parse(line: string): Record<string, unknown> | undefined {
  try {
    const value: unknown = JSON.parse(line);
    return typeof value === "object" && value !== null ? { ...value } : undefined;
  } catch {
    return undefined; // Not a Skein log line; for example, a Node warning.
  }
}
