// Marks an undo that asks which `once` steps may have run. If all starts of a task were lost, only this mark shows its
// slot that the task uses `once` (X31). This file is part of every bundle.

type Code = (...parameters: never[]) => unknown;

/** The prefix keeps this name from colliding with a user's own at the top level of a bundle. */
export function skeinMarkUndo<Undo extends Code>(undo: Undo): Undo {
  // Minifiers keep these names. A worker of 0.11.0 still provides `begun`.
  if (typeof undo !== "function" || !/\b(?:begun|mayHaveRun)\b/.test(String(undo))) return undo;
  // The user's own function may be frozen.
  const marked: Code = function (this: unknown, ...parameters) {
    return undo.apply(this, parameters);
  };
  // It passes on all parameters and the result.
  return Object.assign(marked as Undo, { asksAboutOnce: true });
}
