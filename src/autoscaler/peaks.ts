// A sliding-window maximum. It keeps only the values that are higher than all later values.

export class Peaks {
  /** Oldest and highest first. */
  readonly #kept: { readonly time: number; readonly value: number }[] = [];
  readonly #spanMs: number;

  constructor(spanMs: number) {
    this.#spanMs = spanMs;
  }

  add(time: number, value: number): void {
    const kept = this.#kept;
    while ((kept.at(-1)?.value ?? Infinity) <= value) kept.pop();
    kept.push({ time, value });
    while ((kept[0]?.time ?? time) < time - this.#spanMs) kept.shift();
  }

  /** The highest value at or after `time`, or 0 if there is none. */
  since(time: number): number {
    return this.#kept.find((one) => one.time >= time)?.value ?? 0;
  }
}
