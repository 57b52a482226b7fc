// The executor of a hosted worker. It has one shared slot, which starts with the first attempt and never retires.

import type { JobDescriptor } from "../../protocol/messages.ts";
import { storedBit } from "../../protocol/outcome-block.ts";
import { cell, cellBytes } from "../slots/common/rows.ts";
import type { Executor, Slot, SlotHandlers, SlotOutcome } from "../slots/executor.ts";
import type { SteppingSlots } from "../slots/executor.ts";
import { PausingClock } from "../slots/parent/pausing-clock.ts";
import { SharedSlot } from "../slots/parent/shared-slot.ts";
import type { ServiceSupport } from "../slots/parent/slot-services.ts";
import { type MainThread, PortLink } from "./port-link.ts";
import type { FinalOutcome } from "./thread-wire.ts";

export interface HostedExecutorOptions extends MainThread {
  readonly support: ServiceSupport;
  readonly onOutcomes: (outcomes: readonly FinalOutcome[]) => void;
}

export class HostedExecutor implements Executor, SteppingSlots {
  readonly #o: HostedExecutorOptions;
  readonly #cells: Int32Array;
  #slot: SharedSlot<PortLink> | undefined;

  constructor(options: HostedExecutorOptions) {
    this.#o = options;
    this.#cells = new Int32Array(options.rows, 0, cellBytes / 4);
  }

  start(job: JobDescriptor, id: number, handlers: SlotHandlers): Slot {
    if (this.#slot) throw new Error("a hosted worker cannot start a second slot");
    const clock = new PausingClock(this.#o.support.clock);
    const support = { ...this.#o.support, clock };
    const own: SlotHandlers = {
      ...handlers,
      onOutcomes: (outcomes) => {
        handlers.onOutcomes(outcomes);
        if (this.#mayBeAwaited(outcomes)) this.#o.onOutcomes(outcomes.map(finalOutcome));
      },
      // The agent would replace a slot that is blocked.
      onTaking: () => {},
      onInspector: clock.heard,
    };
    this.#slot = new SharedSlot(
      id,
      own,
      clock,
      (slot) => new PortLink(job, this.#o, support, slot),
    );
    return this.#slot;
  }

  /**
   * Forwarding outcomes wakes the application, so only those that it may be waiting for are forwarded. The application
   * sets the shared cell before it sends a success that it has a listener for. A failure may be decided here, before
   * the application has seen the attempt end.
   */
  #mayBeAwaited(outcomes: readonly SlotOutcome[]): boolean {
    return Atomics.load(this.#cells, cell.hasListener) === 1 || !outcomes.every(isSuccess);
  }

  receive(frame: Uint8Array): void {
    this.#slot?.link.receive(frame);
  }

  handOver(on: boolean): void {
    this.#slot?.handOver(on);
  }

  get owesFollowUps(): boolean {
    return this.#slot?.owesFollowUps ?? false;
  }
}

function isSuccess({ code }: SlotOutcome): boolean {
  return (code & ~storedBit) === 0;
}

function finalOutcome(outcome: SlotOutcome): FinalOutcome {
  const { given, task, attempt, code, value } = outcome;
  if (isSuccess(outcome)) return [given.job.id, task, attempt, 0];
  return [given.job.id, task, attempt, code, Buffer.from(value).toString()];
}
