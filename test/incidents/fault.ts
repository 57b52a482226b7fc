/** A kind of round: a fault, two faults, or normal activity that must cause no incident. */
import { setTimeout as sleep } from "node:timers/promises";
import { nemeses, type NemesisName } from "../chaos/nemeses.ts";
import type { Nemesis } from "../chaos/nemesis.ts";
import type { Whims } from "../chaos/whims.ts";
import type { Injected, Scene } from "./scene.ts";

export const families = ["leader", "worker", "network", "engine", "disk", "task"] as const;

export interface Fault {
  readonly name: string;
  readonly family: (typeof families)[number] | "pair" | "healthy";
  readonly text: string;
  readonly setup?: Setup;
  /** How long Skein's limits may take to name the fault. It lasts until it is named, or this long. */
  readonly dueMs?: number;
  /** Injects the fault, calls `scene.hold`, and repairs the fault. */
  readonly strike: (scene: Scene) => Promise<void>;
}

/** The default is two masters on SQLite, and three workers. */
export interface Setup {
  readonly masters?: number;
  readonly workers?: number;
  readonly workerArgs?: readonly string[];
  readonly etcd?: boolean;
  readonly postgres?: boolean;
  readonly gates?: boolean;
  readonly whims?: boolean;
  /** Puts the masters on a small disk of their own. */
  readonly disk?: boolean;
  /** The fault mounts a file system itself. */
  readonly mounts?: boolean;
  /** Starts the cluster with the previous release. */
  readonly previousRelease?: boolean;
}

/** The limits of the alerts and of waiting tasks, with time for the alert to be recorded. */
export const fiveMinutes = 330_000;
export const tenMinutes = 630_000;

export interface NemesisUse {
  readonly dueMs?: number;
  /** For a nemesis that repairs its fault at once: whether it strikes `once`, or `again` and again. */
  readonly strikes?: "once" | "again";
}

/** Makes a fault of a nemesis of the chaos rounds. `expect` learns whom the nemesis chose. */
export function fromNemesis(
  name: NemesisName,
  family: Fault["family"],
  expect: (scene: Scene, victim: string) => Injected,
  { strikes, ...due }: NemesisUse = {},
): Fault {
  const { text, strike, ...needs }: Nemesis = nemeses[name];
  const { etcd = false, postgres = false, gates = false, whims = false } = needs;
  return {
    name,
    family,
    text,
    // A third master makes it harder to name the right one, but its start takes time.
    setup: {
      etcd,
      postgres,
      gates,
      whims,
      masters: family === "leader" || family === "network" ? 3 : 2,
    },
    ...due,
    strike: async (scene) => {
      const { world, random } = scene;
      const before = world.harms.length;
      const injected = () => expect(scene, world.harms[before]?.name ?? "");
      const briefly = () => strike(world, random, (ms) => sleep(ms));
      if (strikes === "again") await scene.repeat(briefly, injected());
      else if (strikes === "once") await Promise.all([scene.hold(injected()), briefly()]);
      else await strike(world, random, () => scene.hold(injected()));
    },
  };
}

/** Reads the whims from the victim's name, where `World.whims` has noted them as JSON. */
export function whimsOf(victim: string): Whims {
  return JSON.parse(victim.slice(victim.indexOf("{"))) as Whims;
}

/** The second fault begins a few seconds after the first. The report must name both. */
export function pair(first: Fault, second: Fault): Fault {
  return {
    name: `${first.name}+${second.name}`,
    family: "pair",
    text: `${first.text}; then ${second.text}`,
    setup: { ...second.setup, ...first.setup },
    strike: async (scene) => {
      const later = sleep(scene.random.between(5_000, 10_000)).then(() => second.strike(scene));
      await Promise.all([first.strike(scene), later]);
    },
  };
}
