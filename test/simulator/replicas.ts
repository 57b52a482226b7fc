// Checks that all masters agree: one leader per term, one batch per index, and one state after it. Everything
// that a master applies, performs or shows is compared with what the journal stored.

import type { State } from "../../src/core/state.ts";
import { decodeBatch } from "../../src/journal/batch.ts";
import type { StoredBatch } from "../../src/journal/journal.ts";
import type { Durable } from "../../src/master/deciding/loop/loop-ports.ts";
import { digestOf } from "./check-state.ts";
import type { MasterLife } from "./master-life.ts";
import type { World } from "./world.ts";

/** A stored batch and a summary of the state after it. */
interface Stood {
  readonly hash: string;
  readonly bytes: Uint8Array;
  readonly digest: string;
  readonly term: number;
  readonly jobs: number;
  /** The batch is more than a lease renewal. */
  readonly news: boolean;
}

/** Some renewals are recounted too, because time alone changes what is due. */
const countedEvery = 8;

export class Replicas {
  readonly #world: World;
  readonly #stood = new Map<number, Stood>();
  /** The leader of each term. */
  readonly #leaders = new Map<number, string>();
  /** The last batch of each term that ended with a resignation. */
  readonly #resigned = new Map<number, number>();
  /** The batch that made each job. */
  readonly #madeBy = new Map<number, number>();
  #jobs = 0;
  /** The number of known masters after each of the last batches. */
  #known: number[] = [];
  /** Reads that were answered. */
  reads = 0;

  constructor(world: World) {
    this.#world = world;
  }

  /** Saves the current knowledge, and returns a function that restores it. */
  copy(): () => void {
    const back = [
      backTo(this.#stood),
      backTo(this.#leaders),
      backTo(this.#resigned),
      backTo(this.#madeBy),
    ];
    const jobs = this.#jobs;
    const known = this.#known;
    return () => {
      for (const restore of back) restore();
      this.#jobs = jobs;
      this.#known = known;
    };
  }

  /** Called for each batch that the store accepts. */
  committed(shadow: State, batch: StoredBatch): void {
    const jobs = shadow.nextJob - 1;
    const { index, term } = shadow;
    this.#known = [...this.#known.slice(-3), shadow.masters.size];
    while (this.#jobs < jobs) this.#madeBy.set(++this.#jobs, index);
    const { checker } = this.#world;
    const news = checker.newsIndex === index;
    const { hash, encoded: bytes } = batch;
    this.#stood.set(index, { hash, bytes, digest: checker.digest(), term, jobs, news });
  }

  /** Two in five batches only renew a lease, and few of those are recounted. */
  isWorthCounting(index: number): boolean {
    return index % countedEvery === 0 || this.#stood.get(index)?.news !== false;
  }

  /** A stored batch must come from its term's leader, before any resignation. */
  wrote({ index, term }: StoredBatch, by: string): void {
    const leader = this.#leaders.get(term);
    this.#world.check(by === leader, `L2: ${by} writes batch ${index} in the term of ${leader}`);
    const over = this.#resigned.has(term) && this.#resigned.get(term) !== index;
    this.#world.check(!over, `L6: batch ${index} is of term ${term}, whose leader has resigned`);
  }

  resigned(term: number, index: number): void {
    this.#resigned.set(term, index);
  }

  elected(term: number, who: string): void {
    const other = this.#leaders.get(term);
    this.#world.check(
      other === undefined,
      `one leader: ${who} and ${other} are elected in term ${term}`,
    );
    this.#leaders.set(term, who);
  }

  leaderOf(term: number): string | undefined {
    return this.#leaders.get(term);
  }

  indexOfJob(number: number): number {
    return this.#madeBy.get(number) ?? 0;
  }

  at(index: number): Stood | undefined {
    return this.#stood.get(index);
  }

  /** Checks a leader's or standby's state when it performs a batch. */
  performed(life: MasterLife, state: State, durable: Durable): void {
    const { name } = life.process;
    const { index, bytes, recalls } = durable;
    const world = this.#world;
    // A master that sees a damaged journal has a different state until it notices.
    if (world.damage?.victim === life.master) {
      if (bytes.length > 0) world.damage.followed(index, decodeBatch(bytes).hash);
      return;
    }
    const corrupt = world.corruption?.has(life) === true;
    world.check(index === state.index, `${name}: what is performed is not what is decided`);
    this.#leads(life, state, durable);
    if (bytes.length === 0) {
      // Only the start of a leadership and recalls are performed without a batch.
      const follows = durable.elected || recalls.length > 0;
      return world.check(follows, `${name} performs nothing`);
    }
    this.#has(index, bytes, name);
    if (!corrupt) this.stands(state, name);
    if (this.isWorthCounting(index)) world.checker.sound(state, `the state of ${name}`);
  }

  /** A master may lead only if the last `elected` that it applied is its own. */
  #leads({ process, identity, parts }: MasterLife, state: State, durable: Durable): void {
    const { leader } = state;
    const own = leader?.id === identity.id && leader.incarnation === identity.incarnation;
    const leads = parts?.loop.leads === true;
    this.#world.check(own || !leads, `L2: ${process.name} leads, and ${leader?.id} was elected`);
    if (!durable.elected) return;
    this.#world.check(leads, `L2: ${process.name} is told that it leads, and does not`);
    const who = `${identity.id} ${identity.incarnation}`;
    this.#world.check(this.#leaders.get(state.term) === who, `one leader: ${who} was not elected`);
  }

  /** After a trim, a starting master must still be able to reach the head. */
  trimmed(index: number): void {
    const { masters, timeline } = this.#world;
    // A standby may lose its disk right after it truthfully reported a snapshot.
    const holders = masters.filter(({ disk, lostDiskAt }) => {
      return (disk.newest?.index ?? 0) >= index || timeline.now - lostDiskAt < 10_000;
    });
    // A master that joins while a trim is in flight starts from the only snapshot.
    const least = Math.min(2, ...this.#known);
    const held = holders.length >= least;
    this.#world.check(
      held,
      `safe trim: trimmed up to ${index}, which ${holders.length} have a snapshot of`,
    );
  }

  /** A state must equal the journal's fold at its index. */
  stands(state: State, what: string): void {
    const { index } = state;
    if (index === 0) return;
    const stood = this.#stood.get(index);
    if (!stood) return this.#world.fail(`P1: ${what} stands at ${index}, which is not durable`);
    const own = digestOf(state);
    const same = own === stood.digest;
    this.#world.check(
      same,
      `same state: digests differ at ${index}, ${what}: ${own}, ${stood.digest}`,
    );
  }

  /** A master's batch at an index must be the stored one. */
  #has(index: number, bytes: Uint8Array, what: string): void {
    const stored = this.#stood.get(index)?.bytes;
    const same = stored !== undefined && Buffer.compare(stored, bytes) === 0;
    this.#world.check(same, `same batch: ${what} has another batch ${index}`);
  }
}

/** Returns a function that restores the map's current entries. */
export function backTo<K, T>(map: Map<K, T>): () => void {
  const entries = [...map];
  return () => {
    map.clear();
    for (const [key, value] of entries) map.set(key, value);
  };
}
