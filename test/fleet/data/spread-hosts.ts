/** A master, a source and readers, each on a host of its own. The kernel limits and counts their bytes. */
import { fileURLToPath } from "node:url";
import { cli } from "../../processes/process-cluster.ts";
import type { Host, Network } from "../../tools/hosts.ts";
import { eventually, invite, listenOn } from "../fleet.ts";

export interface Spread {
  readonly seconds: number;
  /** The number of readers whose task saw exactly the file's bytes. */
  readonly intact: number;
  /** What left each host, with all headers and messages, as a multiple of the file's size. */
  readonly bySource: number;
  readonly byMaster: number;
}

export interface SpreadHosts {
  readonly master: Host;
  /** The first is the source. */
  readonly workers: readonly Host[];
}

/** `prefixOf` gives the words before a worker's command, such as those of `taskset`. */
export async function startSpreadHosts(
  network: Network,
  readers: number,
  prefixOf: (n: number) => string[] = () => [],
): Promise<SpreadHosts> {
  const master = await network.add("atlas");
  await listenOn(master, ["--workers", "0"]);
  const join = [process.execPath, cli, ...(await invite(master)), "--cpus", "1"];
  const workers: Host[] = [];
  for (let n = 0; n <= readers; n++) {
    const host = await network.add(`worker${n}`);
    host.spawn([...prefixOf(n), ...join, "--label", `n=${n}`]);
    workers.push(host);
  }
  const client = master.client();
  await eventually(async () => (await client.blobs()).workers.length === workers.length);
  return { master, workers };
}

export async function spreadOn({ master, workers }: SpreadHosts, size: number): Promise<Spread> {
  const senders = [master, ...workers.slice(0, 1)];
  const before = senders.map(sentBy);
  const file = fileURLToPath(new URL("spread-program.ts", import.meta.url));
  const program = master.startProgram(file, [size, workers.length - 1].map(String));
  if ((await program.ended(240_000)) !== 0) throw new Error(program.stderr);
  const [byMaster = NaN, bySource = NaN] = senders.map(
    (host, at) => (sentBy(host) - (before[at] ?? NaN)) / size,
  );
  return { ...(JSON.parse(program.stdout) as Spread), bySource, byMaster };
}

function sentBy(host: Host): number {
  return Number(/TX:.*\n\s*(\d+)/.exec(host.sh("ip -s link show eth0"))?.[1]);
}
