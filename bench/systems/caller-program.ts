/** A program with callers. Each side has its own, so that no side pays for the garbage of another. */
import { isAwaited } from "../lib/application.ts";
import { serveParent } from "../lib/program.ts";
import { startArrivals, type Arrived } from "./arrivals.ts";
import type { Caller, Setup, SystemName } from "./system.ts";

/** How many jobs of each batch are read back afterwards. */
const samplesEach = 20;

let caller: Caller;
let isSampled = false;
let stopArrivals: () => Promise<Arrived>;
const samples: [n: number, id: string][] = [];

const skein = async () => (await import("./skein-caller.ts")).openSkeinCaller;
const bullmq = async () => (await import("./bullmq.ts")).openBullmqCaller;

/** A program loads only the library that it calls. */
const openers = {
  Skein: skein,
  "Skein `--app`": skein,
  "Skein in SQL": async () => (await import("./in-sql.ts")).openSqlCaller,
  BullMQ: bullmq,
  "BullMQ on Redis": bullmq,
  "graphile-worker": async () => (await import("./graphile.ts")).openGraphileCaller,
  "pg-boss": async () => (await import("./pg-boss.ts")).openBossCaller,
  DBOS: async () => (await import("./dbos.ts")).openDbosCaller,
  floor: async () => (await import("./floor/floor.ts")).openFloorCaller,
};

const methods = {
  async open(system: SystemName, address: unknown, setup: Setup): Promise<void> {
    // The address is the one that this system's servers gave.
    caller = await (await openers[system]())(address as never, setup);
    isSampled = !isAwaited(setup.work) && setup.work !== "delayed";
  },

  /** Each caller sends its next job when the last one is acknowledged. */
  async send(from: number, to: number, callers: number): Promise<void> {
    const stride = Math.ceil((to - from) / samplesEach);
    let next = from;
    const one = async () => {
      for (let n = next++; n < to; n = next++) {
        const id = await caller.send(n);
        if (isSampled && (to - 1 - n) % stride === 0) samples.push([n, id]);
      }
    };
    await Promise.all(Array.from({ length: callers }, one));
  },

  startArrivals(from: number, perSecond: number): void {
    stopArrivals = startArrivals(caller, from, perSecond);
  },

  stopArrivals: () => stopArrivals(),

  async check(): Promise<void> {
    await Promise.all(samples.splice(0).map(async ([n, id]) => caller.check?.(n, id)));
  },
};
export type CallerProgram = typeof methods;

serveParent(methods);
