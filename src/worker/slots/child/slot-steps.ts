// Connects the steps of an attempt to its slot, and ends an attempt that they have halted.

import { codecMark } from "../../../protocol/data/codec.ts";
import { limits } from "../../../protocol/limits.ts";
import type { Halt } from "../steps/step-port.ts";
import { StepRun } from "../steps/step-run.ts";
import { type AttemptHost, isLastAttempt, type RunnerAttempt, skeinOf } from "./slot-attempt.ts";
import type { TaskDefinition } from "./slot-module.ts";
import { serialise } from "./slot-result.ts";
import { isWrapOf, outsideWrap } from "./slot-wrap.ts";

/** `abortSignal` aborts `ctx.signal`. */
export function beginSteps(
  host: AttemptHost,
  attempt: RunnerAttempt,
  task: TaskDefinition,
  abortSignal: () => void,
): StepRun {
  const codec = task[codecMark];
  const halt = async (how: Halt) => {
    // This comes first, because a submit that was given `ctx.signal` would otherwise cancel its child.
    await suspendSkein(attempt);
    outsideWrap(abortSignal);
    if (attempt.onHalt) attempt.onHalt(how);
    else host.end(attempt, how.code, how.value);
  };
  return (attempt.steps = new StepRun({
    port: skeinOf(host, attempt).stepPort(),
    encode: (value) => (codec ? codec.encode(value) : serialise(value)),
    decode: (json): unknown => (codec ? codec.decode(json, host.files.makeFile) : JSON.parse(json)),
    finalErrors: attempt.job.finalErrors,
    lingerMs: limits.stepLingerMs,
    isLast: () => isLastAttempt(attempt),
    isWrap: () => isWrapOf(attempt),
    onFinished() {
      // A gang counts its failures by rounds.
      if (!attempt.round) attempt.failures = 0;
    },
    onHalt: (how) => void host.within(attempt, () => halt(how)),
  }));
}

/** Ends the calls of `ctx.skein` so far. An app's `wrap` may then get a new one, which must be ended too. */
export async function suspendSkein(attempt: RunnerAttempt): Promise<void> {
  // A submit without `await` loses nothing, as when a task returns. After a refusal the outcome does not count.
  await attempt.skein?.settle().catch(() => {});
  attempt.skein?.suspend();
  attempt.suspended ??= attempt.skein;
  attempt.skein = undefined;
}

/** Runs the function inside a `wrap`. It settles as the attempt must end, and resolves to a `Halt` at a suspension. */
export async function untilHalt(attempt: RunnerAttempt, run: () => unknown): Promise<unknown> {
  attempt.steps?.checkNext();
  const halted = new Promise((resolve) => (attempt.onHalt = resolve));
  const ended = (async () => run())().then(
    (value) => attempt.steps?.finish({ value }) ?? value,
    (error: unknown) => attempt.steps?.finish({ error }) ?? Promise.reject(error),
  );
  return Promise.race([halted, ended]).finally(() => {
    attempt.onHalt = undefined;
    attempt.steps?.releaseWrap();
  });
}
