// The listeners of a hosted worker. Unlike an EventEmitter, it isolates them: none can fail a job or another listener.

import { asError } from "../../lib/as-error.ts";
import { SkeinError } from "../../protocol/errors.ts";
import { toTaskError } from "../slots/common/task-errors.ts";
import type { WorkerEvents, WorkerListener } from "./types.ts";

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
    for (const listener of this.#all[name]) {
      const call = async () => listener(event);
      call().catch((thrown: unknown) => this.#failed(name, asError(thrown)));
    }
  }

  #failed(name: Name, error: Error): void {
    // The error of a listener for problems has nowhere to go.
    if (name === "problem") return;
    const message = `A listener for ${name} has thrown: ${toTaskError(error).message}`;
    this.emit("problem", { kind: "listener", message, error });
  }
}
