// Fails a task that passes options to `ctx.step` on a worker of 0.9.0 or older, which would ignore them and might repeat a
// `once` step. The context is that worker's code, so only the definition can check it. This file is part of every bundle.

import { skeinSlot, stepOptionsMark } from "../protocol/data/slot-mark.ts";

type Code = (...parameters: never[]) => unknown;

/** A slot recognizes a definition by its functions, so each gets only one wrapper. */
const skeinGuards = new WeakMap<Code, Code>();
const skeinUndoGuards = new WeakMap<Code, Code>();

/**
 * Guards a function whose parameter number `at` is the context. Outside a slot, it is not known yet which version of
 * `createWorker` will run it. The prefix keeps this name from colliding with a user's own at the top level of a bundle.
 */
export function skeinGuardSteps<Guarded extends Code>(code: Guarded, at: number): Guarded {
  if (typeof code !== "function" || skeinSlot()?.stepOptions) return code;
  const guard: Code =
    skeinGuards.get(code) ??
    function (this: unknown, ...parameters) {
      const ctx: unknown = parameters[at];
      if (!skeinLacksOptions(ctx)) return code.apply(this, parameters);
      // Only an undo has a third parameter. It comes to such a worker only if its task has begun no `once` step.
      const undone: unknown = parameters[2];
      if (undone) Object.assign(undone, { begun: [] });
      return skeinRefuseOptions(ctx, () => code.apply(this, parameters));
    };
  skeinGuards.set(code, guard).set(guard, guard);
  // It passes on all parameters and the result.
  return guard as Guarded;
}

/** A worker before 0.11.0 does not provide `mayHaveRun`, and cannot rule out any step. */
export function skeinGuardUndo<Guarded extends Code>(undo: Guarded): Guarded {
  if (typeof undo !== "function") return undo;
  const code = skeinGuardSteps(undo, 1);
  const guard: Code =
    skeinUndoGuards.get(undo) ??
    function (this: unknown, ...parameters) {
      const undone: unknown = parameters[2];
      if (typeof undone === "object" && undone !== null && !("mayHaveRun" in undone))
        Reflect.defineProperty(undone, "mayHaveRun", { value: () => true });
      return code.apply(this, parameters);
    };
  // If all starts of a task were lost, only this shows its slot that it uses `once` (X31). Minifiers keep these names.
  if (guard !== undo && /\b(?:begun|mayHaveRun)\b/.test(String(undo)))
    Object.assign(guard, { asksAboutOnce: true });
  skeinUndoGuards.set(undo, guard).set(guard, guard);
  // It passes on all parameters and the result.
  return guard as Guarded;
}

interface OlderContext {
  readonly step: (name: string, run: unknown) => unknown;
}

/** A test's own context lacks the mark too, so a worker's is recognized by its class, whose name no release minifies. */
function skeinLacksOptions(ctx: unknown): ctx is OlderContext {
  if (typeof ctx !== "object" || ctx === null || stepOptionsMark in ctx) return false;
  return "step" in ctx && /SlotTaskContext\d*$/.test(ctx.constructor?.name);
}

/** The attempt fails even if the task catches the error, which would otherwise look like a failure of the step. */
function skeinRefuseOptions(ctx: OlderContext, run: () => unknown): unknown {
  const { step } = ctx;
  let refusal: Error | undefined;
  let fail: ((error: Error) => void) | undefined;
  const guarded = (name: string, act: unknown, options?: unknown) => {
    if (!refusal && (options === undefined || options === null)) return step(name, act);
    const message = `The step ${JSON.stringify(name)} has options, which this worker would ignore, so it was not run. Upgrade the worker to Skein 0.10.0 or later.`;
    const error = (refusal ??= new Error(message));
    fail?.(error);
    // By then the worker knows that the function has ended, and lets no `catch` begin a call.
    const refused = new Promise((_, reject) => globalThis.setImmediate(reject, error));
    refused.catch(() => {});
    return refused;
  };
  Object.defineProperty(ctx, "step", { value: guarded, writable: true, configurable: true });
  const result = run();
  if (!refusal && !(result instanceof Promise)) return result;
  return new Promise((resolve, reject) => {
    fail = reject;
    if (refusal) reject(refusal);
    Promise.resolve(result).then(resolve, reject);
  });
}
