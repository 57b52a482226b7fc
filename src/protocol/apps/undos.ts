// The `undo` of a task runs as a task of its own, under a name that no user can define or enqueue (Q17).
// This file is part of every bundle.

const suffix = "/undo";

export function undoName(task: string): string {
  return task + suffix;
}

/** The name of the task that this one undoes, or undefined if it is not an undo. */
export function undoneName(name: string): string | undefined {
  return name.endsWith(suffix) ? name.slice(0, -suffix.length) : undefined;
}

interface Undoable {
  readonly code: { readonly kind: string };
  readonly gang?: boolean | undefined;
}

/** Why a task with these settings cannot have an undo, if it cannot. */
export function undoFault({ code, gang }: Undoable): { message: string; hint: string } | undefined {
  if (code.kind !== "command" && !gang) return undefined;
  const what = gang ? "gang" : "command";
  return {
    message: `A ${what} cannot have an undo.`,
    hint: `Invoke the ${what} from a task that has the undo.`,
  };
}
