/** One-way and two-way partitions (links.ts) that separate masters from workers, from each other or from etcd. */
import type { Random } from "../simulator/random.ts";
import type { Flow } from "./links.ts";
import type { Hold, Nemesis } from "./nemesis.ts";
import type { World } from "./world.ts";

interface Direction {
  readonly there: Flow;
  readonly back: Flow;
}
const both: Direction = { there: "hold", back: "hold" };
const reset: Direction = { there: "cut", back: "cut" };
const oneWay: readonly Direction[] = [
  { there: "hold", back: "pass" },
  { there: "pass", back: "hold" },
];

/** Picks the kind of partition: silent in both directions, one-way, or resetting. */
function direction(random: Random): Direction {
  return random.pick([both, both, reset, ...oneWay]);
}

async function healLater(world: World, random: Random, hold: Hold): Promise<void> {
  // Stay below 15 s, after which a silent worker is lost and its tasks may restart.
  await hold(random.between(1_000, 5_000));
  world.healLinks();
}

export const linkNemeses = {
  "cut-leader-workers": {
    text: "no worker reaches the leader, or hears it",
    masters: 2,
    gates: true,
    strike: async (world, random, hold) => {
      const { id } = await world.cluster.leader();
      const rule = { from: world.workers, to: [id], ...direction(random) };
      world.partition("master", [`${id}|workers`], rule);
      await healLater(world, random, hold);
    },
  },
  "cut-leader-standbys": {
    text: "standbys do not reach the leader",
    masters: 2,
    gates: true,
    strike: async (world, random, hold) => {
      const { id } = await world.cluster.leader();
      const standbys = await world.cluster.standbys();
      const from = standbys.map((standby) => standby.id);
      const rule = { from, to: [id], ...direction(random) };
      world.partition("master", [`${id}|standbys`], rule);
      await healLater(world, random, hold);
    },
  },
  "cut-leader": {
    text: "nobody reaches the leader: not workers, not clients, not standbys; it still reaches the journal",
    masters: 2,
    gates: true,
    strike: async (world, random, hold) => {
      const { id } = await world.cluster.leader();
      world.partition("master", [`${id}|all`], { to: [id], ...direction(random) });
      await healLater(world, random, hold);
    },
  },
  "cut-worker": {
    text: "a worker reaches no master, until it is suspect or lost",
    gates: true,
    silence: true,
    strike: async (world, random, hold) => {
      const id = random.pick(world.workers);
      const to = world.masters.map((master) => master.id);
      world.partition("worker", [id], { from: [id], to, ...direction(random) });
      await hold(random.between(2_000, 8_000));
      world.healLinks();
    },
  },
} as const satisfies Readonly<Record<string, Nemesis>>;
