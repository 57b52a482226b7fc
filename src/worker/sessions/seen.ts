// Tracks the newest journal batch that this worker has acted on. A leader uses it to detect that the cluster
// was restored from an older copy of its data (src/core/masters/elections.ts).
//
// In each term the verdict comes before any other order, so it sets the position. Every order that makes the
// worker start, cancel, or forget something then advances it.

import type { MasterMessage } from "../../protocol/messages.ts";
import type { JournalPosition } from "../../protocol/model/cluster.ts";

export class SeenPosition {
  position: JournalPosition | null;

  /** `found` is the position saved in the spool with its outcomes. */
  constructor(found: JournalPosition | null = null) {
    this.position = found;
  }

  /** Call this with the current leader's messages before the agent obeys them. */
  follow(term: number, messages: readonly MasterMessage[]): void {
    for (const message of messages) {
      if (!("term" in message) || message.term !== term) continue;
      if (message.kind === "verdict") this.position = message.position ?? null;
      else if (message.kind === "start") {
        for (const { fence } of message.ranges) this.#reach(fence);
      } else if (message.kind === "recorded" || message.kind === "cancel") {
        this.#reach(message.index ?? 0);
      }
    }
  }

  #reach(index: number): void {
    if (!this.position || index <= this.position.index) return;
    this.position = { ...this.position, index };
  }
}
