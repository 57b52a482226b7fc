// Completes deletions (A9). A retired job is deleted at once. A job in the state is marked, and is deleted when it
// retires, which it does as soon as its attempts have stopped and nothing else holds it.

import { forgetKept } from "../data/payloads.ts";
import type { Effect } from "../effect.ts";
import { dropKind } from "../jobs/kind-table.ts";
import type { Kind, State } from "../state.ts";

export function removeRetired(state: State, job: number, effects: Effect[]): void {
  forgetKept(state, job);
  effects.push({ kind: "deleted", job });
}

/** The arguments and variables of a command are its user's data, and an unused kind could keep them for years. */
export function forgetCommand(state: State, kind: Kind): void {
  if (kind.spec.code.kind === "command" && state.kinds.unused.has(kind)) dropKind(state, kind);
}
