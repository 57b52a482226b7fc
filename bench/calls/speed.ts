/** What a gateway adds to a call. All ways to the same two processes take turns in each round. */
import type { ChildProcess } from "node:child_process";
import { readdirSync, readFileSync } from "node:fs";
import { Client } from "undici";
import { figure, medianOf, type Row } from "../rows.ts";
import { median } from "../statistics.ts";
import { startNginxProxy, startNodeCluster } from "./peers.ts";
import { nothing } from "./tasks.ts";
import { startWorld } from "./world.ts";
import { wrk } from "./wrk.ts";

interface Way {
  readonly url: string;
  /** The proxy, if there is one. */
  readonly child?: ChildProcess;
}

type Figure = "p50Ms" | "p99Ms" | "rate" | "halfRate" | "cpuUs";
type Figures = Record<Figure, number>;

const connections = 64;
const warmUpCalls = 5_000;

export async function throughGateway(
  rounds: number,
  seconds: number,
  withPeers: boolean,
): Promise<Row[]> {
  await using world = await startWorld();
  await world.deploy();
  const ports = (await world.processes()).map(({ port }) => port);
  await using nginx = withPeers ? await startNginxProxy(world.cluster.dir, ports) : undefined;
  await using cluster = withPeers ? await startNodeCluster() : undefined;
  const ways = new Map<string, Way>([
    ["gateway", { url: world.url, child: world.gateway.child }],
    ["direct", { url: `http://127.0.0.1:${ports[0]}/` }],
  ]);
  if (nginx && cluster) ways.set("nginx", nginx).set("cluster", { url: cluster.url });
  for (const { url } of ways.values()) {
    for (let calls = 0; calls < warmUpCalls;)
      calls += (await wrk(url, { connections, seconds })).calls;
  }
  const all: Map<string, Figures>[] = [];
  for (let n = 0; n < rounds; n++) {
    const round = new Map<string, Figures>();
    for (const [name, way] of ways)
      round.set(name, await measure(way, seconds, round.get("gateway")?.rate));
    all.push(round);
  }
  return rowsOf(all, withPeers);
}

/** The p99 of every way is taken at half of the gateway's full rate. */
async function measure({ url, child }: Way, seconds: number, fullRate?: number): Promise<Figures> {
  const alone = await wrk(url, { connections: 1, seconds });
  const before = cpuUsOf(child);
  const full = await wrk(url, { connections, seconds });
  const cpuUs = (cpuUsOf(child) - before) / full.calls;
  const rate = full.calls / full.seconds;
  const half = await wrk(url, { connections, seconds, rate: (fullRate ?? rate) / 2 });
  if (alone.failed + full.failed + half.failed > 0) throw new Error(`calls to ${url} failed`);
  return {
    p50Ms: alone.p50Ms,
    p99Ms: half.p99Ms,
    rate,
    halfRate: half.calls / half.seconds,
    cpuUs,
  };
}

/** The time that all threads of a process have spent on a core, in the kernel too. */
function cpuUsOf(child: ChildProcess | undefined): number {
  if (!child) return NaN;
  const threads = `/proc/${child.pid}/task`;
  const nanoseconds = (id: string) =>
    Number.parseInt(readFileSync(`${threads}/${id}/schedstat`, "utf8"));
  return readdirSync(threads).reduce((sum, id) => sum + nanoseconds(id), 0) / 1_000;
}

function rowsOf(rounds: readonly Map<string, Figures>[], withPeers: boolean): Row[] {
  const of = (way: string, name: Figure) => rounds.map((round) => round.get(way)?.[name] ?? NaN);
  const added = (way: string) =>
    of(way, "p50Ms").map((ms, n) => ms - (of("direct", "p50Ms")[n] ?? NaN));
  const ratio = (own: number[], other: number[]) =>
    medianOf(own.map((one, n) => one / (other[n] ?? NaN)));
  const toNginx = (name: Figure) => ratio(of("gateway", name), of("nginx", name));
  const list = (name: Figure, unit: string, ways = [...(rounds[0]?.keys() ?? [])]) =>
    `${ways.map((way) => `${way} ${figure(median(of(way, name)))}`).join(", ")} ${unit}`;
  const own: Row[] = [
    {
      what: "added latency, p50, one connection",
      unit: "ms",
      goal: { atMost: 0.2 },
      ...medianOf(added("gateway")),
      note: list("p50Ms", "ms"),
    },
    {
      what: `calls per second, ${connections} connections`,
      unit: "/s",
      ...medianOf(of("gateway", "rate")),
      note: list("rate", "per second"),
    },
    {
      what: "CPU time per call in the gateway",
      unit: "µs",
      ...medianOf(of("gateway", "cpuUs")),
    },
  ];
  if (!withPeers) return own;
  const halfRate = `at ${figure(median(of("gateway", "halfRate")))} calls per second`;
  return [
    ...own,
    {
      what: "added latency, p50 ÷ nginx",
      unit: "×",
      goal: { atMost: 2.5 },
      ...ratio(added("gateway"), added("nginx")),
    },
    {
      what: "p99 at half of the full rate ÷ nginx",
      unit: "×",
      goal: { atMost: 3 },
      ...toNginx("p99Ms"),
      note: list("p99Ms", `ms, ${halfRate}`),
    },
    {
      what: "CPU time per call ÷ nginx",
      unit: "×",
      goal: { atMost: 3.5 },
      ...toNginx("cpuUs"),
      note: list("cpuUs", "µs", ["gateway", "nginx"]),
    },
  ];
}

/** The direct call is a POST with undici to a plain Node server. */
export async function functionCall(rounds: number): Promise<Row> {
  await using world = await startWorld();
  await world.deploy();
  await world.skein.serve(new URL("./tasks.ts", import.meta.url), { replicas: 2 });
  const client = new Client(`http://127.0.0.1:${(await world.processes())[0]?.port}`);
  const direct = async () =>
    (await client.request({ method: "POST", path: "/", body: "1" })).body.text();
  const call = () => world.skein.call(nothing, 1);
  for (const one of [call, direct]) await medianMs(one, warmUpCalls);
  const pairs: (readonly [number, number])[] = [];
  for (let n = 0; n < rounds; n++)
    pairs.push([await medianMs(call, 2_000), await medianMs(direct, 2_000)]);
  await client.close();
  const [callMs, directMs] = [0, 1].map((side) =>
    figure(median(pairs.map((pair) => pair[side] ?? NaN))),
  );
  return {
    what: "`skein.call` of a no-op, overhead over a direct call",
    unit: "ms",
    goal: { atMost: 0.25 },
    ...medianOf(pairs.map(([own, other]) => own - other)),
    note: `${callMs} and ${directMs} ms`,
  };
}

async function medianMs(call: () => Promise<unknown>, count: number): Promise<number> {
  const times: number[] = [];
  for (let n = 0; n < count; n++) {
    const began = performance.now();
    await call();
    times.push(performance.now() - began);
  }
  return median(times);
}
