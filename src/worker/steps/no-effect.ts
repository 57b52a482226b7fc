// The signal with which a step's function reports that its try has had no effect (Q22).

import { isInstance } from "../../lib/untrusted.ts";
import { toTaskError } from "../outcomes/task-errors.ts";

/** The first step that it leaves replaces it with its cause, so it cannot withdraw an enclosing step or a parent's. */
export class NoEffect extends Error {
  override readonly name = "NoEffect";
  readonly #owner: object;

  constructor(owner: object, cause: unknown = new Error("The step has had no effect.")) {
    super(toTaskError(cause).message, { cause });
    this.#owner = owner;
  }

  /** Separates what a step's function has thrown into its error, and whether the try `owner` has raised the signal. */
  static unwrap(thrown: unknown, owner: object | undefined): { error: unknown; isOwn: boolean } {
    if (!isInstance(thrown, NoEffect)) return { error: thrown, isOwn: false };
    return { error: NoEffect.unwrap(thrown.cause, owner).error, isOwn: thrown.#owner === owner };
  }
}
