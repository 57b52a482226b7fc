// Decides when this master may answer a read (L5): at once, after a given batch is applied, or after the
// journal confirms that this master still leads. The simulator runs this same code.
//
// No read relies on the lease. A journal query that began before a read arrived proves nothing for that read.
// The read waits for the next query, which all waiting reads share.

import type { Clock } from "../../../lib/clock.ts";
import { limits } from "../../../protocol/limits.ts";
import type { Loop } from "./loop.ts";

export interface ReadWish {
  /** Answer only after this master has applied the batch with this index. */
  readonly atLeast?: number | undefined;
  /** Answer only on the leader, and include everything acknowledged before the read. */
  readonly strong?: boolean | undefined;
}

/** The reason why this master cannot answer a read. */
export type NotReady =
  | { readonly kind: "not leading" }
  | { readonly kind: "behind"; readonly index: number; readonly applied: number }
  | { readonly kind: "no journal"; readonly cause: Error };

export interface ReadGatePorts {
  readonly clock: Clock;
  readonly loop: Pick<Loop, "leads" | "halted" | "durableIndex" | "peek">;
  /** The term of the journal's last batch. */
  headTerm(done: (term: number | Error) => void): void;
}

type Done = (not?: NotReady) => void;

interface Waiting {
  readonly index: number;
  readonly until: number;
  readonly done: Done;
}

export const pollMs = 5;

export class ReadGate {
  readonly #ports: ReadGatePorts;
  #waiting: Waiting[] = [];
  #isPolling = false;
  /** The reads that wait for the query in flight, and those that wait for the next one. */
  #asking: Done[] | null = null;
  #next: Done[] = [];

  constructor(ports: ReadGatePorts) {
    this.#ports = ports;
  }

  ready({ atLeast = 0, strong = false }: ReadWish, done: Done): void {
    if (!strong) return this.#applied(atLeast, done);
    this.#leads((not) => (not ? done(not) : this.#applied(atLeast, done)));
  }

  // ── at least ───────────────────────────────────────────────────────────────────────────

  #applied(index: number, done: Done): void {
    if (index <= this.#ports.loop.durableIndex) return done();
    this.#waiting.push({ index, until: this.#ports.clock.now() + limits.atLeastMs, done });
    this.#poll();
  }

  #poll(): void {
    if (this.#isPolling) return;
    this.#isPolling = true;
    this.#ports.clock.after(pollMs, () => {
      this.#isPolling = false;
      const { durableIndex: applied, halted } = this.#ports.loop;
      const now = this.#ports.clock.now();
      for (const one of this.#waiting.splice(0)) {
        if (one.index <= applied) one.done();
        else if (!halted && now < one.until) this.#waiting.push(one);
        else one.done({ kind: "behind", index: one.index, applied });
      }
      if (this.#waiting.length > 0) this.#poll();
    });
  }

  // ── strong ─────────────────────────────────────────────────────────────────────────────

  #leads(done: Done): void {
    if (!this.#ports.loop.leads) return done({ kind: "not leading" });
    if (this.#asking) this.#next.push(done);
    else this.#confirm([done]);
  }

  #confirm(who: Done[]): void {
    this.#asking = who;
    this.#ports.headTerm((term) => {
      const next = this.#next.splice(0);
      this.#asking = null;
      if (next.length > 0) this.#confirm(next);
      const not = this.#judge(term);
      for (const done of who) done(not);
    });
  }

  /** If the journal's last batch has this master's term, no later election preceded the query. */
  #judge(term: number | Error): NotReady | undefined {
    if (term instanceof Error) return { kind: "no journal", cause: term };
    const { loop } = this.#ports;
    const own = loop.peek((state) => state.term);
    return loop.leads && term === own ? undefined : { kind: "not leading" };
  }
}
