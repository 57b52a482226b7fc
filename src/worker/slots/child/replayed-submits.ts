// What the leader must know about the submits of a replay to review them when the attempt ends (F16).

import { asError } from "../../../lib/as-error.ts";
import type { ReplayEnd } from "../../../protocol/model/steps.ts";

export interface ReplayPorts {
  readonly hasFinished: (step: string) => boolean;
  readonly warn: (text: string) => void;
}

export class ReplayedSubmits {
  readonly #ports: ReplayPorts;
  readonly #steps = new Set<string>();
  #submits = 0;
  #submitsBeforeResume: number | undefined;

  constructor(ports: ReplayPorts) {
    this.#ports = ports;
  }

  submitted(step: string | undefined): void {
    this.#submits++;
    if (step !== undefined) this.#steps.add(step);
  }

  /** Call this when the task has read a checkpoint. From then on, it may skip submits. */
  resumed(): void {
    this.#submitsBeforeResume ??= this.#submits;
  }

  /** Returns undefined if there is nothing to review. Never rejects, because a diagnosis must not change an outcome. */
  review(isLast: boolean, ask: (end: ReplayEnd) => Promise<string[]>): Promise<void> | undefined {
    if (this.#submits === 0) return undefined;
    this.#submits = 0;
    const { warn, hasFinished } = this.#ports;
    const finishedSteps = [...this.#steps].filter(hasFinished);
    const end = { isLast, finishedSteps, submitsBeforeResume: this.#submitsBeforeResume };
    return ask(end)
      .then((problems) => {
        for (const text of problems) warn(text);
      })
      .catch((error: unknown) =>
        warn(`The children of this replay could not be checked: ${asError(error).message}`),
      );
  }
}
