/** Starts the systems of an ordinary day. Each has its own database server, whose costs count as its own. */
import { join } from "node:path";
import type { Closer } from "../../src/lib/closer.ts";
import { entrantOf } from "../jobs/compare.ts";
import { ownDatabase } from "../jobs/graphile.ts";
import type { Shape } from "../jobs/shapes.ts";
import type { Side } from "../jobs/side.ts";
import { withDisk } from "../jobs/slow-disk.ts";
import type { Absent, SystemName } from "../jobs/system.ts";
import { lastRelease } from "../machine.ts";
import { makeTemporaryDirectory } from "../peers/cleanup.ts";
import { installForBench } from "../release.ts";

export const engines = ["sqlite", "postgres"] as const;
export type Engine = (typeof engines)[number];

export interface Entry {
  readonly name: string;
  readonly side: Side;
  /** The file in which its jobs note their starts. */
  readonly starts: string;
}

export interface Field {
  readonly engine: Engine;
  /** Skein's snapshot period, if it is not the default. */
  readonly batches?: number | undefined;
  readonly syncMs?: number;
  /** The names of the systems to start. The default is all of them. */
  readonly only?: readonly string[];
}

const peers = { sqlite: ["BullMQ"], postgres: ["BullMQ", "pg-boss", "DBOS"] } as const;

type Wanted = readonly [name: string, system: SystemName, own?: Partial<Shape>];

export function openEntries(open: Closer, field: Field, withPeers: boolean): Promise<Entry[]> {
  const wanted: Wanted[] = [
    ["--app", "Skein"],
    ["hosted", "Skein", { isHosted: true }],
  ];
  if (withPeers && field.engine === "sqlite") {
    const installed = installForBench();
    open.defer(() => installed[Symbol.dispose]());
    wanted.push([lastRelease, "Skein", { release: installed }]);
  }
  if (withPeers) for (const peer of peers[field.engine]) wanted.push([peer, peer]);
  const chosen = wanted.filter(([name]) => field.only?.includes(name) ?? true);
  return openWanted(open, field, chosen);
}

/** A system that cannot run here is left out, with a message. */
export async function openWanted(
  open: Closer,
  field: Field,
  wanted: readonly Wanted[],
): Promise<Entry[]> {
  const entries: Entry[] = [];
  for (const [name, system, own] of wanted) {
    const starts = join(makeTemporaryDirectory("starts"), "starts");
    const shape = await shapeOf(open, field, starts);
    const side = "absent" in shape ? shape : await entrantOf(system, { ...shape, ...own })(open);
    if ("absent" in side) console.error(`${name} is skipped: ${side.absent}`);
    else entries.push({ name, side, starts });
  }
  return entries;
}

async function shapeOf(open: Closer, field: Field, starts: string): Promise<Shape | Absent> {
  const { engine, batches, syncMs } = field;
  const load = { work: "ordinary", named: "plain", callers: 1, atOnce: 200 } as const;
  const shape = withDisk({ what: "an ordinary day", ...load, ...(syncMs && { syncMs }) });
  if ("absent" in shape) return shape;
  const period = batches && { SKEIN_SNAPSHOT_BATCHES: String(batches) };
  const env = { ...shape.env, ...period, BENCH_STARTS: starts };
  if (engine === "sqlite") return { ...shape, env };
  const database = await ownDatabase(open, env);
  return "absent" in database ? database : { ...shape, env, database };
}
