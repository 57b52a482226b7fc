// Delivers a warning about a call's arguments: as a problem of the running attempt, or else as a process warning.
// A diagnostics channel finds the attempt, because it connects all copies of Skein in a process without a global.

import { emitWarning } from "../data/values.ts";

/** The slot and the caller may be of different versions, so only add optional members. */
export interface CallWarning {
  readonly text: string;
  /** The slot of the running attempt sets it. */
  attempt?: { readonly task: string; report(text: string): void };
}

export const warningChannelName = "skein.warning";

interface Runtime {
  readonly process?: {
    getBuiltinModule?(
      name: string,
    ): { channel(name: string): { publish(warning: CallWarning): void } } | undefined;
  };
}

const windowMs = 60_000;
const perWindowMax = 20;

let recent = { since: -Infinity, keys: new Set<string>() };

/** Gives each warning at most once per minute and task. */
export function warnCaller(text: string): void {
  const warning: CallWarning = { text };
  // This layer has no types for Node.
  const channels = (globalThis as Runtime).process?.getBuiltinModule?.("diagnostics_channel");
  channels?.channel(warningChannelName).publish(warning);

  const now = Date.now();
  if (Math.abs(now - recent.since) >= windowMs) recent = { since: now, keys: new Set() };
  const { keys } = recent;
  const key = `${warning.attempt?.task} ${text}`;
  if (keys.has(key) || keys.size >= perWindowMax) return;
  const isLast = keys.add(key).size === perWindowMax;
  const shown = isLast
    ? `${text} Further warnings about arguments are suppressed for up to a minute.`
    : text;
  if (warning.attempt) warning.attempt.report(shown);
  else emitWarning("SKEIN_ARGUMENT", shown);
}
