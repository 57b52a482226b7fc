/** One worker fetches from another without a limit: how fast, and with how much memory. */
import { execFileSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { spreadOn, startSpreadHosts } from "../../test/fleet/data/spread-hosts.ts";
import { make } from "../../test/fleet/data/spread-tasks.ts";
import { on, secondsToRead } from "../../test/fleet/data/spread.ts";
import { mayNetwork, Network } from "../../test/tools/hosts.ts";
import { medianOf, type Row } from "../rows.ts";
import { hasNginx, startNginx } from "./nginx.ts";
import { mib, single, sizeText, startWorkers } from "./workers.ts";

const rounds = 3;

export async function pair(size: number, withPeers: boolean): Promise<Row[]> {
  const rows = [await plain(size)];
  if (mayNetwork) rows.push(await secure(size));
  else console.error("NOT MEASURED: TLS between workers needs hosts, and they need root.");
  if (!withPeers || !hasNginx()) {
    console.error("NOT MEASURED: curl from nginx.");
    return rows;
  }
  for (const scheme of ["http", "https"] as const) {
    await using nginx = await startNginx(size, scheme);
    const what = `curl from nginx, ${scheme === "http" ? "HTTP" : "TLS"}`;
    rows.push(await speed(what, size, () => nginx.download({ withHash: false })));
    rows.push(await speed(`${what}, and SHA-256`, size, () => nginx.download({ withHash: true })));
  }
  return rows;
}

async function plain(size: number): Promise<Row> {
  await using workers = await startWorkers(1);
  const { cluster, skein } = workers;
  for (const n of ["0", "1"])
    execFileSync("taskset", ["-apc", n, `${cluster.worker(`w${n}`).pid}`]);
  const copy = async () => secondsToRead(skein, await skein.run(make, size, on(0)), [1]);
  const what = `${sizeText(size)} from worker to worker, one core each, HTTP`;
  return { ...(await speed(what, size, copy)), goal: { atLeast: 0.5 } };
}

async function secure(size: number): Promise<Row> {
  await using network = await Network.make();
  const hosts = await startSpreadHosts(network, 1, (n) => ["taskset", "-c", String(n)]);
  const copy = async () => (await spreadOn(hosts, size)).seconds;
  return { ...(await speed("the same over TLS", size, copy)), goal: { atLeast: 0.25 } };
}

async function speed(what: string, size: number, seconds: () => Promise<number>): Promise<Row> {
  const samples: number[] = [];
  for (let round = 0; round < rounds; round++) samples.push(size / 2 ** 30 / (await seconds()));
  return { what, unit: "GiB/s", ...medianOf(samples) };
}

/** Worker 1 receives the file, and then sends all of it to worker 2. */
export async function memory(size: number): Promise<Row> {
  await using workers = await startWorkers(2);
  const { cluster, skein } = workers;
  const file = await skein.run(make, size, on(0));
  const proc = `/proc/${cluster.worker("w1").pid}`;
  const peak = () =>
    1_024 * Number(/VmHWM:\s*(\d+)/.exec(readFileSync(`${proc}/status`, "utf8"))?.[1]);
  writeFileSync(`${proc}/clear_refs`, "5"); // This resets the peak to the present value.
  const before = peak();
  await secondsToRead(skein, file, [1]);
  await cluster.killWorker("w0");
  await secondsToRead(skein, file, [2]);
  return {
    what: `additional worker memory while ${sizeText(2 * size)} pass through`,
    ...single((peak() - before) / mib, "MiB"),
    goal: { atMost: 100 },
    note: `it receives a file of ${sizeText(size)} and sends it on; peak resident memory`,
  };
}
