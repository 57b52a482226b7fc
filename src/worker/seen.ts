// The newest batch of the journal that this worker has acted on. By it a leader notices that its journal is not the one
// that the worker knows: an older copy of the data was put back (src/core/elections.ts).
//
// What the worker was told in one term it may have learned only after the verdict of that term, so that is where a
// position begins. It rises with every order that makes the worker do or forget something.

import type { MasterMessage } from "../protocol/messages.ts";
import type { JournalPosition } from "../protocol/model.ts";

export class Seen {
  position: JournalPosition | null;

  /** `found`: that of the spool, whose outcomes are of what was seen then. */
  constructor(found: JournalPosition | null = null) {
    this.position = found;
  }

  /** Messages of the leader that is listened to, in the term that was taken; to be called before they are obeyed. */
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
    if (this.position && index > this.position.index) this.position = { ...this.position, index };
  }
}
