// The listeners of a hosted worker. Unlike an EventEmitter, it isolates them: none can fail a job or another listener.

import { asError } from "../../lib/as-error.ts";
import { SkeinError } from "../../protocol/errors.ts";
import { asCodeOf } from "../slots/calls/task-code.ts";
import { toTaskError } from "../outcomes/task-errors.ts";
import { ProblemPrinter } from "./problem-printer.ts";
import type { WorkerEvents, WorkerListener, WorkerProblem } from "./types.ts";

type Name = keyof WorkerEvents;

export class Listeners {
  /** An array is replaced at each change, so a listener may remove itself. */
  readonly #all: { [Key in Name]: readonly WorkerListener<Key>[] } = {
    started: [],
    succeeded: [],
    failed: [],
    progress: [],
    log: [],
    problem: [],
  };
  readonly #printer = new ProblemPrinter();

  /** @throws SkeinError `invalid` */
  add<Key extends Name>(name: Key, listener: WorkerListener<Key>): void {
    const known = this.#of(name);
    if (typeof listener !== "function")
      throw new SkeinError("invalid", `The listener for ${name} is not a function.`);
    Object.assign(this.#all, { [name]: [...known, listener] });
  }

  /** @throws SkeinError `invalid` */
  remove<Key extends Name>(name: Key, listener: WorkerListener<Key>): void {
    Object.assign(this.#all, { [name]: this.#of(name).filter((one) => one !== listener) });
  }

  #of<Key extends Name>(name: Key): readonly WorkerListener<Key>[] {
    if (Object.hasOwn(this.#all, name)) return this.#all[name];
    throw new SkeinError("invalid", `A worker has no event ${JSON.stringify(name)}.`, {
      hint: `Use one of ${Object.keys(this.#all).join(", ")}.`,
    });
  }

  has(name: Name): boolean {
    return this.#all[name].length > 0;
  }

  emit<Key extends Name>(name: Key, event: WorkerEvents[Key]): void {
    if (isProblem(event) && !this.has(name)) this.#printer.print(event);
    for (const listener of this.#all[name]) {
      const call = async () => asCodeOf(undefined, () => listener(event));
      call().catch((thrown: unknown) => this.#failed(name, event, asError(thrown)));
    }
  }

  /** Emits a problem. Its message gets the error's remedy, because most applications log nothing else. */
  report(kind: WorkerProblem["kind"], text: string, error?: Error): void {
    const hint = error instanceof SkeinError ? error.details.hint : undefined;
    const message = hint && !text.includes(hint) ? `${text} ${hint}` : text;
    this.emit("problem", { kind, message, ...(error && { error }) });
  }

  /** Call this when the worker has closed. */
  flush(): void {
    this.#printer.flush();
  }

  #failed(name: Name, event: WorkerEvents[Name], error: Error): void {
    const message = `A listener for ${name} has thrown: ${toTaskError(error).message}`;
    const problem = { kind: "listener", message, error } as const;
    if (!isProblem(event)) return this.emit("problem", problem);
    // Another event would reach the same listener.
    for (const one of [event, problem]) this.#printer.print(one);
  }
}

function isProblem(event: WorkerEvents[Name]): event is WorkerProblem {
  return "kind" in event;
}
