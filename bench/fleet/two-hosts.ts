/** The figures of one master and workers on other hosts. */
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { createToken, invite, joinAsWorker, listenOn } from "../../test/fleet/fleet.ts";
import { until } from "../../test/processes/tools.ts";
import { Network, type Host } from "../../test/tools/hosts.ts";
import { behindNat } from "../../test/tools/wires.ts";
import { figure, type Row } from "../rows.ts";
import { median, percentile } from "../statistics.ts";
import { openDesk, type Desk } from "../desk.ts";
import { ratioOfRates } from "../pairs.ts";

/** `RestartSec` in the units of `skein systemd`. */
const restartMs = 500;

async function startMaster(network: Network): Promise<{ master: Host; line: string[] }> {
  const master = await network.add("atlas");
  await listenOn(master, ["--workers", "0"]);
  return { master, line: await invite(master) };
}

export async function joining(rounds: number): Promise<Row> {
  await using network = await Network.make();
  const { master, line } = await startMaster(network);
  const client = master.client();
  await client.status();
  const samples: number[] = [];
  for (let round = 1; round <= rounds; round++) {
    const host = await network.add(`worker${round}`);
    const began = performance.now();
    await joinAsWorker(host, line);
    await until(async () => (await client.status()).workers.active === round);
    samples.push(performance.now() - began);
  }
  const what = "join command pasted → worker active";
  return { what, value: median(samples), unit: "ms", goal: { atMost: 2_000 }, samples };
}

/** Two clusters take turns on one link. The worker and the client are both on the far side of it. */
export async function tlsAgainstPlain(rounds: number): Promise<Row> {
  await using network = await Network.make();
  const { master, line } = await startMaster(network);
  const other = await network.add("borealis");
  await joinAsWorker(other, [...line, "--cpus", "2"]);
  const rate = (desk: Desk) => () => desk("map", 200_000);
  const tls = rate(openDesk(other, await createToken(master, "bench")));
  const plain = rate(openDesk(other, await startPlain(master, other)));
  for (const warmUp of [tls, plain, tls, plain]) await warmUp();
  const ratio = await ratioOfRates(rounds, tls, plain);
  return { what: "no-op tasks per second, TLS ÷ plain", goal: { atLeast: 0.85 }, ...ratio };
}

/** A master serves plain HTTP only on loopback, so the kernel forwards a port of the link to it. */
async function startPlain(master: Host, other: Host): Promise<Record<string, string>> {
  const [data, url] = [join(master.home, "plain"), `http://${master.address}:7430`];
  master.sh(`echo 1 > /proc/sys/net/ipv4/conf/eth0/route_localnet
    nft 'add table ip plain; add chain ip plain ports { type nat hook prerouting priority -100; }'
    nft add rule ip plain ports tcp dport 7430 dnat to 127.0.0.1`);
  const names = ["--allow-host", master.address, "--advertise", url];
  await master.start(["master", "--data", data, "--port", "7430", ...names]).says(/ready/);
  const token = readFileSync(join(data, "token"), "utf8").trim();
  const env = { SKEIN_URL: url, SKEIN_TOKEN: token, SKEIN_ALLOW_PLAIN_HTTP: "1" };
  other.start(["worker", "--data", join(other.home, "plain"), "--cpus", "2"], env);
  return env;
}

export async function workerKilled(rounds: number): Promise<Row> {
  await using network = await Network.make();
  const { master, line } = await startMaster(network);
  const other = await network.add("borealis");
  await behindNat(network, other);
  let worker = await joinAsWorker(other, line);
  const samples: number[] = [];
  for (let round = 0; round < rounds; round++) {
    const file = join(other.home, `starts-${round}`);
    const starts = () => (existsSync(file) ? readFileSync(file, "utf8").length : 0);
    const script = 'printf x >> "$0"; until [ -e "$0.end" ]; do sleep 0.05; done';
    const run = master.start(["run", "--", "sh", "-c", script, file]);
    await until(() => starts() === 1);
    const began = performance.now();
    worker.signal("SIGKILL");
    await sleep(restartMs);
    worker = other.start(["join"]);
    await until(() => starts() === 2);
    samples.push(performance.now() - began);
    writeFileSync(`${file}.end`, "");
    if ((await run.ended()) !== 0) throw new Error(`the task failed:\n${run.stderr}`);
  }
  const what = `worker behind NAT killed → its task runs again, p99 of ${rounds}`;
  const note = `median ${figure(median(samples))} ms; the restart waits ${restartMs} ms`;
  const value = percentile(samples, 0.99);
  return { what, value, unit: "ms", goal: { atMost: 3_000 }, note, samples };
}
