/** The figures of three hosts that each run a master and a member of etcd. */
import { createHash, randomBytes } from "node:crypto";
import { readdirSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { SkeinError } from "../../src/protocol/errors.ts";
import { createToken, invite, joinAsWorker } from "../../test/fleet/fleet.ts";
import { ThreeServers } from "../../test/fleet/three-servers.ts";
import { until } from "../../test/processes/tools.ts";
import { Network, type Host } from "../../test/tools/hosts.ts";
import { figure, type Row } from "../rows.ts";
import { median, percentile } from "../statistics.ts";
import { openDesk } from "../desk.ts";

const payloadBytes = 256 * 2 ** 20;

/** Both sides read a file on one host, and write and fsync it on another. Only Skein also checks its SHA-256. */
export async function payloadCopies(rounds: number): Promise<Row> {
  await using network = await Network.make();
  const servers = await ThreeServers.start(network, { workers: 0 });
  const leader = await servers.leader();
  const bytes = randomBytes(payloadBytes);
  writeFileSync(join(leader.home, "payload"), bytes, { flush: true });
  const serve =
    'cd; exec openssl s_server -quiet -WWW -port 7500 -cert "$0/tls.pem" -key "$0/tls.key"';
  leader.spawn(["sh", "-c", serve, leader.dataDir]);
  const [skein, openssl]: [number[], number[]] = [[], []];
  const hash = createHash("sha256").update(bytes).digest("hex");
  await leader.client().putPayload(hash, bytes);
  const [standby] = servers.without(leader);
  await until(() => servers.hosts.every((host) => payloadFileOn(host, hash) !== undefined));
  for (let round = 0; round < rounds; round++) {
    // A master that has lost its copy fetches a new one before it serves the first byte.
    rmSync(payloadFileOn(standby, hash) ?? "");
    const range = { from: 0, to: 0 };
    skein.push(await megabytesASecond(() => standby.client().payload(hash, { range })));
    if (!payloadFileOn(standby, hash)) throw new Error("the standby made no copy");
    const copy = `printf 'GET /payload HTTP/1.0\\r\\n\\r\\n' |
      openssl s_client -quiet -connect ${leader.address}:7500 > ${standby.home}/copy; sync ${standby.home}/copy`;
    openssl.push(await megabytesASecond(() => standby.sh(copy)));
    if (statSync(join(standby.home, "copy")).size < payloadBytes) throw new Error("truncated copy");
    rmSync(join(standby.home, "copy"));
  }
  const samples = skein.map((rate, round) => rate / (openssl[round] ?? Number.NaN));
  const what = "payload between masters ÷ openssl s_client";
  const note = `${figure(median(skein))} and ${figure(median(openssl))} MB per second`;
  return { what, value: median(samples), unit: "×", goal: { atLeast: 0.7 }, note, samples };
}

function payloadFileOn({ dataDir }: Host, hash: string): string | undefined {
  const files = readdirSync(dataDir, { recursive: true, encoding: "utf8" });
  const file = files.find((name) => name.endsWith(`${hash}.${payloadBytes}`));
  return file && join(dataDir, file);
}

async function megabytesASecond(copy: () => unknown): Promise<number> {
  const began = performance.now();
  await copy();
  return payloadBytes / 1_000 / (performance.now() - began);
}

export async function tokenEnded(rounds: number): Promise<Row> {
  await using network = await Network.make();
  const servers = await ThreeServers.start(network, { workers: 0 });
  const leader = await servers.leader();
  const line = await invite(leader);
  const samples: number[] = [];
  for (let round = 0; round < rounds; round++) {
    const host = await network.add(`worker${round}`);
    const worker = await joinAsWorker(host, line);
    const [token = ""] =
      /skn_[\w-]+/.exec(readFileSync(join(host.dataDir, "joined"), "utf8")) ?? [];
    const clients = servers.urls.map((url) => leader.client([url], token));
    await Promise.all(clients.map((client) => client.whoami()));
    const began = performance.now();
    await leader.client().endTokens(host.name);
    for (const client of clients) await until(() => client.whoami().then(() => false, isRefusal));
    if ((await worker.ended()) !== 4) throw new Error(`the worker kept running:\n${worker.stderr}`);
    samples.push(performance.now() - began);
  }
  const what = "token revoked → all masters reject it, and its worker has exited";
  return { what, value: median(samples), unit: "ms", goal: { atMost: 500 }, samples };
}

function isRefusal(error: unknown): boolean {
  return error instanceof SkeinError && error.code === "unauthorized";
}

/** A client submits a task right after the cut. In every second round, the silent host also leads etcd. */
export async function leaderSilent(rounds: number): Promise<Row> {
  await using network = await Network.make();
  const servers = await ThreeServers.start(network, { workers: 0 });
  const [first] = servers.hosts;
  const other = await network.add("desk");
  await joinAsWorker(other, [...(await invite(first)), "--cpus", "4"]);
  const desk = openDesk(other, await createToken(first, "bench"));
  const samples: number[] = [];
  let restarted = 0;
  for (let round = 0; round < rounds; round++) {
    const leader = await servers.leader();
    await servers.leadEtcdFrom(round % 2 === 0 ? leader : servers.without(leader)[0]);
    await desk("startNaps");
    await desk("oneByOne");
    // The cut falls at a different moment between two heartbeats in each round.
    await sleep(500 + ((round * 137) % 500));
    network.cut(leader);
    const began = performance.now();
    await desk("oneByOne");
    samples.push(performance.now() - began);
    network.heal();
    restarted += await desk("endNaps");
    await servers.whole();
  }
  const what = `leader's host silent → result of the next task, p99 of ${rounds}`;
  const note = `median ${figure(median(samples))} ms; no task lost, ${restarted} restarted`;
  const value = percentile(samples, 0.99);
  return { what, value, unit: "ms", goal: { atMost: 2_500 }, note, samples };
}
