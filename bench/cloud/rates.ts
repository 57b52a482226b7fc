/** The rates of small jobs and workflows beside the peers on one database, and of short tasks beside SQLite. */
import { Closer } from "../../src/lib/closer.ts";
import { ProcessCluster } from "../../test/processes/process-cluster.ts";
import { Postgres } from "../../test/tools/postgres.ts";
import { stepsEach } from "../application.ts";
import {
  durationOf,
  entrantOf,
  inTurns,
  ratesOf,
  ratioOf,
  type Entrant,
  type Plan,
} from "../jobs/compare.ts";
import type { Shape } from "../jobs/shapes.ts";
import type { SystemName } from "../jobs/system.ts";
import { noopRate } from "../noop-rate.ts";
import { ratioOfRates } from "../pairs.ts";
import { peerVersion } from "../peers/install.ts";
import { figure, type Row } from "../rows.ts";
import { median } from "../statistics.ts";

const ways = ["Skein", "Skein in SQL"] as const;
const peers = ["graphile-worker", "pg-boss"] as const;

const warmWorkflows = 1_500;

const settings = { fsync: "on", synchronous_commit: "on", max_connections: "200" };

export async function startDatabase(open: Closer): Promise<NonNullable<Shape["database"]>> {
  const postgres = open.use(await Postgres.start({ settings }));
  return { url: postgres.tcpUrl(), pid: postgres.pid ?? 0 };
}

export async function besidePeers(load: Omit<Shape, "work">, plan: Plan): Promise<Row[]> {
  await using servers = new Closer();
  const database = await startDatabase(servers);
  const shape: Shape = { ...load, work: "plain", named: "plain", database };
  const entrants = [...ways, ...peers].map((system) => jobEntrant(system, shape));
  const results = await inTurns(entrants, shape, plan);
  const rates = results.map(ratesOf);
  const words = durationOf(results);
  return ways.flatMap((way, i) =>
    peers.map((peer, k): Row => {
      const [own, other] = [rates[i] ?? [], rates[ways.length + k] ?? []];
      const sides = [median(own), median(other)] as const;
      const note = `${sides.map(figure).join(" and ")} jobs per second; ${words}`;
      const what = `${load.what}: ${way} ÷ ${peer} ${peerVersion(peer)}`;
      return { what, ...ratioOf(own, other), goal: { atLeast: 1 }, note };
    }),
  );
}

export function jobEntrant(system: SystemName, shape: Shape): Entrant {
  return async (open) => {
    const side = await entrantOf(system, shape)(open);
    if ("absent" in side) throw new Error(`${system} ${side.absent}`);
    // A side sizes each batch by its last rate. After a tiny one, it would measure only the time of a batch's end.
    await side.run(Math.min(50 * shape.callers * (shape.programs ?? 1), 2_000));
    return side;
  };
}

/** Each caller waits for the result of its workflow before it starts the next. */
export async function besideDbos(callers: number, atLeast: number, plan: Plan): Promise<Row[]> {
  await using servers = new Closer();
  const database = await startDatabase(servers);
  const what = `workflows of ${stepsEach} steps, ${callers} at a time`;
  const shape: Shape = { what, work: "steps", callers, named: "plain", database };
  const entrants = [
    workflowEntrant("DBOS", shape, plan),
    workflowEntrant("Skein", shape, plan),
    workflowEntrant("Skein", { ...shape, isHosted: true }, plan),
  ];
  const results = await inTurns(entrants, shape, plan);
  const [other = [], ...rates] = results.map(ratesOf);
  const words = durationOf(results);
  return ["--app", "hosted"].map((worker, at) => {
    const own = rates[at] ?? [];
    const sides = [median(own), median(other)] as const;
    const note = `${sides.map(figure).join(" and ")} workflows per second; ${words}`;
    const title = `${what}: ${worker} ÷ DBOS ${peerVersion("@dbos-inc/dbos-sdk")}`;
    return { what: title, ...ratioOf(own, other), goal: { atLeast }, note };
  });
}

export function workflowEntrant(system: SystemName, shape: Shape, { scale }: Plan): Entrant {
  return async (open) => {
    const side = await entrantOf(system, shape)(open);
    if ("absent" in side) return side;
    // One caller would need a minute to warm the code up. The second batch sets the rate that sizes the next one.
    await side.run(Math.ceil(warmWorkflows * scale), 64);
    await side.run(2 * shape.callers);
    return side;
  };
}

export async function besideSqlite(rounds: number, tasks: number): Promise<Row> {
  await using open = new Closer();
  const warmed = async (options: { journal?: string }) => {
    const cluster = open.use(await ProcessCluster.start({ workers: 2, ...options }));
    const skein = open.use(await cluster.connect());
    await noopRate(skein, tasks);
    return () => noopRate(skein, tasks);
  };
  const journal = open.use(await Postgres.start()).tcpUrl();
  const ratio = await ratioOfRates(rounds, await warmed({ journal }), await warmed({}));
  return { what: "no-op tasks on PostgreSQL ÷ on SQLite", goal: { atLeast: 0.7 }, ...ratio };
}
