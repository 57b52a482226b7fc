// Draws `skein watch` on the terminal's alternate screen.
//
// - The main screen and the cursor are restored however the watch ends.
// - Each frame replaces the previous one in a single write, and never exceeds the terminal's size.

import type { Sink } from "../process/io.ts";
import { truncate } from "../text/render.ts";
import { ownText, plainText, widthOf, type Style } from "../text/style.ts";

const enter = "\u001b[?1049h\u001b[?25l\u001b[2J";
const leave = "\u001b[?25h\u001b[?1049l";
const home = "\u001b[H";
const lineEnd = "\u001b[K";
const below = "\u001b[J";

export interface ScreenSize {
  readonly columns: number;
  readonly rows: number;
}

export function sizeOf({ columns, rows }: Sink): ScreenSize {
  return { columns: Math.max(20, columns ?? 80), rows: Math.max(6, rows ?? 24) };
}

export class Screen implements Disposable {
  readonly #sink: Sink;
  readonly #style: Style;
  #last: readonly string[] = [];
  #open = false;

  constructor(sink: Sink, style: Style) {
    this.#sink = sink;
    this.#style = style;
  }

  draw(lines: readonly string[]): void {
    const { columns, rows } = sizeOf(this.#sink);
    this.#last = fitted(lines, { columns, rows }, this.#style);
    const start = this.#open ? home : enter + home;
    this.#open = true;
    this.#sink.write(start + this.#last.map((line) => line + lineEnd).join("\r\n") + below);
  }

  /** Leaves the last frame on the main screen. */
  [Symbol.dispose](): void {
    if (!this.#open) return;
    this.#open = false;
    this.#sink.write(leave + this.#last.map((line) => `${line}\n`).join(""));
  }
}

export function fitted(
  lines: readonly string[],
  { columns, rows }: ScreenSize,
  style: Style,
): string[] {
  const shown = lines.slice(0, rows - 1).map((line) => ownText(line, style));
  return shown.map((line) =>
    widthOf(line) <= columns ? line : truncate(plainText(line), columns, style),
  );
}
