// Appends one batch of a leader and finds out what became of it (J3). After `conflict` or `unknown`, the
// appender reads the contested index: our batch means appended, no batch means send the identical one again,
// and a batch of a higher term means deposed. A candidate's batch is handled by candidacy.ts.

import type { EncodedBatch } from "../../../journal/journal.ts";
import type { StoredBatch } from "../../../journal/journal.ts";
import { exponentialMs } from "../../../lib/backoff.ts";
import type { LoopPorts } from "./loop-ports.ts";

/** The result of an append. Exactly one event other than `unknown` ends the append, unless the loop abandons it first. */
export interface AppendEvents {
  durable(): void;
  /** The batch was not stored and never will be. */
  refused(code: string, why: string): void;
  /** The leader of this higher term has taken the index. */
  deposed(term: number): void;
  /** The index has been trimmed, so other masters are far ahead and the result cannot be known. */
  overrun(): void;
  /** The index holds another batch of the same or a lower term, which should be impossible. */
  forked(found: StoredBatch): void;
  /** The result is still unknown. May be called several times. */
  unknown(): void;
}

export class Appender {
  readonly #ports: Pick<LoopPorts, "clock" | "append" | "read">;
  #current: object | null = null;

  constructor(ports: Pick<LoopPorts, "clock" | "append" | "read">) {
    this.#ports = ports;
  }

  send(batch: EncodedBatch, events: AppendEvents): void {
    const flight = {
      batch,
      events,
      tries: 0,
      /** The response to an append was lost, so the batch may be stored now or later. */
      unsure: false,
    };
    this.#current = flight;
    this.#append(flight);
  }

  /** Abandons the current batch. No more events are reported for it. */
  letGo(): void {
    this.#current = null;
  }

  #append(flight: Flight): void {
    flight.tries++;
    const { batch, events } = flight;
    this.#ports.append(batch.index - 1, batch, (result) => {
      if (this.#current !== flight) return;
      if (result.kind === "appended") this.#end(() => events.durable());
      else if (result.kind !== "refused" || flight.unsure) {
        // A refused retry proves nothing: the append whose response was lost may still land.
        flight.unsure ||= result.kind === "unknown";
        this.#resolve(flight);
      } else this.#end(() => events.refused(result.code, result.why));
    });
  }

  #resolve(flight: Flight): void {
    const { batch, events } = flight;
    this.#ports.read(batch.index, (found) => {
      if (this.#current !== flight) return;
      if (found === "trimmed") this.#end(() => events.overrun());
      else if (found instanceof Error || found === undefined) this.#again(flight, found);
      else if (found.batchId === batch.batchId) this.#end(() => events.durable());
      else if (found.term > batch.term) this.#end(() => events.deposed(found.term));
      else this.#end(() => events.forked(found));
    });
  }

  /** Retries the identical batch if the index is empty, or the read if it failed. */
  #again(flight: Flight, found: Error | undefined): void {
    flight.events.unknown();
    const waitMs = exponentialMs(flight.tries, backoff);
    this.#ports.clock.after(waitMs, () => {
      if (this.#current !== flight) return;
      if (found === undefined) this.#append(flight);
      else this.#resolve(flight);
    });
  }

  #end(notify: () => void): void {
    this.#current = null;
    notify();
  }
}

interface Flight {
  readonly batch: EncodedBatch;
  readonly events: AppendEvents;
  tries: number;
  unsure: boolean;
}

const backoff = { firstMs: 10, maxMs: 1_000 };
