// The provisional suspensions of one slot, seen from the worker. Each gets one follow-up, even if the process dies
// (Q11). The slot identifies them by its own sequence numbers, so a task cannot forge follow-ups for the attempts of
// another slot.

import { isStepName } from "../../../protocol/apps/step-name.ts";
import { suspensionIn } from "../../../protocol/apps/suspension.ts";
import { endReasons } from "../../../protocol/model.ts";
import { hasStepRetry, type FollowUp } from "../../../protocol/model/steps.ts";
import type { Row } from "../common/rows.ts";
import type { SlotFollowUps } from "../common/wire.ts";
import type { SentAttempt } from "./attempt-queue.ts";

export type OnFollowUps = (followUps: readonly FollowUp[]) => void;

export class FollowUps {
  readonly #onFollowUps: OnFollowUps;
  readonly #owed = new Map<number, Omit<FollowUp, "kind" | "name">>();
  /** The attempts that a step has failed. They get a follow-up only if their function makes another call (Q23). */
  readonly #failed = new Map<number, FollowUp>();

  constructor(onFollowUps: OnFollowUps) {
    this.#onFollowUps = onFollowUps;
  }

  get areOwed(): boolean {
    return this.#owed.size > 0;
  }

  ended({ seq, job, given: { task, attempt } }: SentAttempt, { code, value }: Row): void {
    if (code === endReasons.suspended.code && suspensionIn(value).isProvisional)
      this.#owed.set(seq, { job: job.number, task, attempt });
    else if (code !== endReasons.succeeded.code && hasStepRetry(value))
      // That call may come from a `catch`, so the next attempt must not wait for it as for a late one.
      this.#failed.set(seq, { job: job.number, task, attempt, kind: "unconfirmed", name: "" });
  }

  said({ idle, late, isLast }: SlotFollowUps): void {
    this.#give([
      ...idle.flatMap((seq) => this.#take(seq, "idle")),
      ...late.flatMap(([seq, name]) => this.#take(seq, "late", isStepName(name) ? name : "")),
      ...late.flatMap(([seq]) => this.#failed.get(seq) ?? []),
    ]);
    for (const seq of [...idle, ...late.map(([one]) => one)]) this.#failed.delete(seq);
    if (isLast) this.giveUp();
  }

  /** Call this when the process can send no more messages. */
  giveUp(): void {
    this.#failed.clear();
    this.#give([...this.#owed.keys()].flatMap((seq) => this.#take(seq, "unconfirmed")));
  }

  #take(seq: number, kind: FollowUp["kind"], name = ""): FollowUp[] {
    const attempt = this.#owed.get(seq);
    this.#owed.delete(seq);
    return attempt ? [{ ...attempt, kind, name }] : [];
  }

  #give(followUps: readonly FollowUp[]): void {
    if (followUps.length > 0) this.#onFollowUps(followUps);
  }
}
