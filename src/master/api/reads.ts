// Reads at any master (L5): what an answer rests on stands in its headers, and whoever asks may ask for more.
//
//     Skein-Term, Skein-Index   the term and the batch that this master has applied
//     Skein-Age-Ms              how old its news may be, in ms; of a leader: since its last good append
//     Skein-Position            that batch, named beyond doubt (src/core/elections.ts)
//     ?atLeast=INDEX            answer when that batch is applied here: reads after own writes, at any master
//     ?strong=true              only the leader answers, after the journal has said that it still leads
//
// When that is so decides read-gate.ts; here is what HTTP makes of it.

import type { IncomingHttpHeaders } from "node:http";
import { containsPosition, positionOf } from "../../core/elections.ts";
import type { Clock } from "../../lib/clock.ts";
import { SkeinError } from "../../protocol/errors.ts";
import { limits } from "../../protocol/limits.ts";
import {
  parsePositionText,
  positionHeader,
  positionText,
  seenHeader,
} from "../../protocol/position-text.ts";
import type { ReadQuery } from "../../protocol/routes.ts";
import type { Master } from "../context.ts";
import { notLeading } from "../leading/not-leading.ts";
import { headTerm } from "../loop/ports.ts";
import { ReadGate } from "../loop/read-gate.ts";
import type { NotReady } from "../loop/read-gate.ts";

export class Reads {
  readonly #master: Master;
  readonly #gate: ReadGate;

  constructor(master: Master, clock: Clock) {
    this.#master = master;
    const { loop, journal } = master;
    this.#gate = new ReadGate({
      clock,
      loop,
      headTerm: (done) => headTerm(journal, done),
    });
  }

  headers(): Record<string, string> {
    const { loop, leadership } = this.#master;
    const age = leadership.newsAgeMs();
    const position = loop.peek(positionOf);
    const at = position && positionText({ ...position, index: loop.durableIndex });
    return {
      ...(at === null ? {} : { [positionHeader]: at }),
      "skein-term": String(loop.peek((state) => state.term)),
      "skein-index": String(loop.durableIndex),
      "skein-age-ms": String(age),
    };
  }

  /** Until the answer may be what was asked for. @throws SkeinError `stalled`, `not_leading` */
  ready(wish: ReadQuery): Promise<void> {
    return new Promise((resolve, reject) => {
      this.#gate.ready(wish, (not) => (not ? reject(this.#errorOf(not)) : resolve()));
    });
  }

  /**
   * Whoever has seen what this journal does not contain is told so once: nothing that it asks for may be taken for what it
   * means. @throws SkeinError `older_copy`, `stalled`, `not_leading`
   */
  async checkSeen({ headers }: { readonly headers: IncomingHttpHeaders }): Promise<void> {
    const seen = parsePositionText(headers[seenHeader]);
    if (!seen) return;
    const { loop } = this.#master;
    const isHere = () => loop.peek((state) => containsPosition(state, seen));
    await this.#check(seen.index, isHere);
  }

  /** A stream that is to go on behind a batch which never was would be silent for ever. Throws the same. */
  async checkReached(index: number): Promise<void> {
    await this.#check(index, () => index <= this.#master.loop.durableIndex);
  }

  /** Only a leader can say that a batch never was: others may be behind, or may not lead yet. */
  async #check(index: number, isHere: () => boolean): Promise<void> {
    if (isHere()) return;
    const { loop, leadership } = this.#master;
    if (!loop.leads && leadership.leaderElsewhere() !== undefined) {
      await this.ready({ atLeast: index });
      if (isHere()) return;
    }
    await this.ready({ strong: true });
    if (!isHere()) throw olderCopy(index, loop.durableIndex);
  }

  #errorOf(not: NotReady): SkeinError {
    if (not.kind === "not leading") return notLeading(this.#master);
    if (not.kind === "behind") return tooFar(not.index, not.applied);
    const { cause } = not;
    return new SkeinError("stalled", "The journal does not say who leads.", { cause });
  }
}

function olderCopy(seen: number, index: number): SkeinError {
  const what = `An older copy of this cluster's data was put back: its journal stands at batch ${index}`;
  return new SkeinError("older_copy", `${what}, and you have seen more, up to batch ${seen}.`);
}

function tooFar(index: number, applied: number): SkeinError {
  const seconds = limits.atLeastMs / 1_000;
  const message = `Batch ${index} is not applied here after ${seconds} s: this master stands at ${applied}.`;
  return new SkeinError("stalled", message, { hint: "Ask another master; it may have it." });
}
