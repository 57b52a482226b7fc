// The worker's side of a session's rest, an idle mode in which it only responds to the master's frames (W19). The
// master decides when a rest begins and ends.

import type { MasterMessage } from "../../protocol/messages.ts";

export interface Rest {
  /** The master's next frame comes within this time. It is 0 if the session does not rest, and both sides ping. */
  readonly periodMs: number;
  /** The master waits for a frame. */
  readonly mustRespond: boolean;
}

/** The state of a session after the messages of one frame. */
export function restAfter(periodMs: number, messages: readonly MasterMessage[]): Rest {
  let mustRespond = false;
  for (const message of messages) {
    const { kind } = message;
    if (kind === "rest") periodMs = message.ms;
    else if (kind === "wake" || kind === "start" || kind === "lead") periodMs = 0;
    mustRespond ||= kind === "rest" || kind === "wake";
  }
  return { periodMs, mustRespond };
}
