// Fails a task that passes options to `ctx.step` on a worker of 0.9.0 or older, which would ignore them and might repeat a
// `once` step. The context is that worker's code, so only the definition can check it. This file is part of every bundle.

type Code = (...parameters: never[]) => unknown;

const skeinUndoGuards = new WeakMap<Code, Code>();

/** A worker before 0.11.0 does not provide `mayHaveRun`, and cannot rule out any step. */
export function skeinGuardUndo<Guarded extends Code>(undo: Guarded): Guarded {
  if (typeof undo !== "function") return undo;
  const guard: Code =
    skeinUndoGuards.get(undo) ??
    function (this: unknown, ...parameters) {
      return undo.apply(this, parameters);
    };
  // If all starts of a task were lost, only this shows its slot that it uses `once` (X31). Minifiers keep these names.
  if (guard !== undo && /\b(?:begun|mayHaveRun)\b/.test(String(undo)))
    Object.assign(guard, { asksAboutOnce: true });
  skeinUndoGuards.set(undo, guard).set(guard, guard);
  // It passes on all parameters and the result.
  return guard as Guarded;
}
