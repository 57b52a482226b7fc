// Checks that a worker obeys no order of a lower term than the highest it has heard of. A deposed leader is
// therefore powerless wherever the new term is known (P5).

import type { MasterMessage } from "../../src/protocol/messages.ts";
import type { WorkerLife } from "./worker.ts";
import type { World } from "./world.ts";

export class Obedience {
  readonly #world: World;
  /** The highest term that each worker incarnation has heard of. */
  readonly #terms = new WeakMap<WorkerLife, number>();
  readonly #sentToLeaving = new WeakMap<WorkerLife, number>();
  /** Frames whose orders were all of a lower term. */
  refused = 0;

  constructor(world: World) {
    this.#world = world;
  }

  receive(life: WorkerLife, messages: readonly MasterMessage[], take: () => void): void {
    let term = this.#terms.get(life) ?? 0;
    let [fresh, old] = [false, false];
    for (const message of messages) {
      if (!("term" in message)) continue;
      if (message.kind === "lead") term = Math.max(term, message.term);
      if (message.term >= term) fresh = true;
      else old = true;
    }
    this.#leaves(life, messages);
    const stale = old && !fresh;
    this.#terms.set(life, term);
    const before = stale ? traits(life) : "";
    take();
    this.#world.check(
      life.agent.term <= term,
      `fencing: ${life.node} is in a term nobody announced`,
    );
    if (!stale) return;
    this.refused++;
    const same = traits(life) === before;
    this.#world.check(same, `fencing: ${life.node} obeys an order of a lower term than ${term}`);
  }

  /** A leaving worker returns all work, so the leader must not keep sending it. */
  #leaves(life: WorkerLife, messages: readonly MasterMessage[]): void {
    if (!life.leaves || !life.agent.draining) return;
    const starts = messages.filter(({ kind }) => kind === "start").length;
    const sent = (this.#sentToLeaving.get(life) ?? 0) + starts;
    this.#sentToLeaving.set(life, sent);
    this.#world.check(sent < 50, `W6: ${life.node} leaves, and is sent work ${sent} times`);
  }
}

/** The parts of the agent's state that an order would change. */
function traits({ agent, data }: WorkerLife): string {
  const { held, known } = agent.attempts;
  const { unrecorded, draining, term, leader } = agent;
  const blobs = [data?.blobs.room.bytes, data?.transfers.size];
  return [held, known, unrecorded.length, draining, term, leader, ...blobs].join();
}
