// Names each request of a function by its kind and its rank among those of that kind, so that a replay finds its note.

import { hash } from "node:crypto";

/** The digest is also a counter's key, and a number takes much less memory than a string. */
const digestChars = 13;

export class RequestNames {
  readonly #ranks = new Map<number, number>();
  #checkpoint: number | undefined;

  next(kind: string): string {
    const digest = hash("sha256", `${this.#checkpoint ?? ""}/${kind}`).slice(0, digestChars);
    const counter = Number.parseInt(digest, 16);
    const rank = this.#ranks.get(counter) ?? 0;
    this.#ranks.set(counter, rank + 1);
    return `skein.request/${digest}.${rank}`;
  }

  /** A function that resumes from a checkpoint skips the requests before it, so the ranks start over there. */
  atCheckpoint(checkpoint: number): void {
    if (checkpoint !== this.#checkpoint) this.#ranks.clear();
    this.#checkpoint = checkpoint;
  }
}
