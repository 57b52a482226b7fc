// Simulated readers, which send plain, `atLeast` and strong reads to any master. A read must match the
// journal at its index. A session never goes back in time and sees its own writes. A strong read sees
// everything that was acknowledged before it began.

import { exempt } from "../exemptions.ts";
import { SimApi } from "./api.ts";
import type { World } from "./world.ts";

/** The client whose writes the session must see. */
export interface Writer {
  readonly name: string;
  /** Jobs that were acknowledged, by their numbers. */
  readonly acked: readonly { readonly number: number }[];
}

interface Seen {
  readonly index: number;
  readonly jobs: number;
}

export class SimReader {
  readonly #world: World;
  readonly #client: Writer;
  readonly #api: SimApi;
  /** The newest batch that this session has seen. */
  #seen = 0;

  constructor(world: World, client: Writer) {
    this.#world = world;
    this.#client = client;
    this.#api = new SimApi(world, client.name);
    this.#next();
  }

  #next(): void {
    const { timeline, knobs, random } = this.#world;
    if (knobs.readMs === 0) return;
    timeline.after(knobs.readMs * 2 * random.clients.float(), "reads", () => {
      this.#read();
      this.#next();
    });
  }

  #read(): void {
    const { random, masters, replicas, checker } = this.#world;
    const strong = random.clients.chance(0.4);
    // Include deposed leaders that have not noticed yet.
    const leading = strong ? masters.filter(({ leads }) => leads) : [];
    const master = random.clients.pick(leading.length > 0 ? leading : masters);
    const atLeast = random.clients.chance(0.6) ? this.#seen : 0;
    const acked = strong ? checker.ackedMax : 0;
    const own = atLeast === 0 ? 0 : (this.#client.acked.at(-1)?.number ?? 0);
    const ownIndex = replicas.indexOfJob(own);
    this.#api.reach(master, (taker, answer) => {
      const wish = { strong, atLeast: Math.max(atLeast, ownIndex) };
      taker?.gate.ready(wish, (not) => {
        if (not) return;
        const observe = ({ index, nextJob }: { index: number; nextJob: number }): Seen => {
          return { index, jobs: nextJob - 1 };
        };
        taker.loop.read(observe, (seen) => {
          this.#check(seen, wish.atLeast, acked, `${master.id} shows ${this.#client.name}`);
          answer(() => {
            this.#seen = Math.max(this.#seen, seen.index);
          });
        });
      });
    });
  }

  #check({ index, jobs }: Seen, atLeast: number, acked: number, who: string): void {
    const world = this.#world;
    if (exempt("damaged journal", world.damage?.victim.id === who.slice(0, 2))) return;
    world.replicas.reads++;
    const stood = index === 0 ? { jobs: 0 } : world.replicas.at(index);
    world.check(stood !== undefined, `reads: ${who} batch ${index}, which is not durable`);
    world.check(stood?.jobs === jobs, `reads: ${who} ${jobs} jobs at ${index}, not ${stood?.jobs}`);
    world.check(index >= atLeast, `reads: ${who} batch ${index}, at least ${atLeast} was asked`);
    world.check(jobs >= acked, `reads: ${who} ${jobs} jobs, ${acked} were acknowledged before`);
  }
}
