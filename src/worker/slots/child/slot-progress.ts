// Sends an attempt's progress to the worker: at most one message every 50 ms, and always the last one.

import { performance } from "node:perf_hooks";
import { clearTimeout, setTimeout } from "node:timers";
import type { Progress } from "../../../protocol/apps/suspension.ts";
import { processMask } from "../../secrets/process-secrets.ts";
import type { AttemptHost, RunnerAttempt } from "./slot-attempt.ts";

const progressMs = 50;

interface Latest {
  percent: number;
  message: string | undefined;
  sentAt: number;
  timer?: NodeJS.Timeout | undefined;
}

const latestOf = new WeakMap<RunnerAttempt, Latest>();

export function sendProgress(
  runner: AttemptHost,
  attempt: RunnerAttempt,
  percent: number,
  message?: string,
): void {
  if (!runner.isRunning(attempt)) return;
  const latest = latestOf.get(attempt) ?? { percent, message, sentAt: -Infinity };
  latestOf.set(attempt, Object.assign(latest, { percent, message }));
  const send = () => {
    clearTimeout(latest.timer);
    latest.timer = undefined;
    latest.sentAt = performance.now();
    if (runner.isRunning(attempt))
      runner.outbox.send({ kind: "progress", seq: attempt.seq, ...cleaned(latest) });
  };
  if (performance.now() - latest.sentAt >= progressMs) send();
  else latest.timer ??= setTimeout(send, progressMs).unref();
}

/** Adds the last progress to the JSON of a suspension, because hints end with their attempt. */
export function withLastProgress(attempt: RunnerAttempt, json: string): string {
  const latest = latestOf.get(attempt);
  if (!latest) return json;
  // `suspended` wrote this object.
  return JSON.stringify({ ...(JSON.parse(json) as object), progress: cleaned(latest) });
}

function cleaned({ percent, message }: Latest): Progress {
  const text = message !== undefined && {
    message: processMask("output").hide(message).slice(0, 1_000),
  };
  return { percent: Number.isFinite(percent) ? Math.min(100, Math.max(0, percent)) : 0, ...text };
}
