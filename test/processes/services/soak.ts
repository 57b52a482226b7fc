/**
 * `npm run soak:services -- [--minutes 10] [--seed 1]` keeps a service under load while it kills processes and
 * deploys versions at random. It fails on a lost safe call, a leaked connection, or memory that keeps growing.
 */
import { existsSync, readdirSync, readFileSync, readlinkSync, rmSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { present } from "../../../src/core/invariants.ts";
import { Random } from "../../simulator/random.ts";
import { endProcess, until } from "../tools.ts";
import type { FailedCall } from "./call-load.ts";
import { ServedCluster } from "./served-cluster.ts";

const probe = new URL("./live-memory.mjs", import.meta.url);

interface Fault {
  /** The error with which a POST may fail. */
  readonly costs?: string;
  strike(served: ServedCluster, random: Random): Promise<unknown>;
}

// The gateway g1 and the worker w1 are never killed, so that their memory can be watched to the end.
const faults: Readonly<Record<string, Fault>> = {
  "replica killed": {
    costs: "call_broken",
    strike: async (served) => process.kill(await served.replica(), "SIGKILL"),
  },
  "worker killed": {
    costs: "call_broken",
    strike: (served, random) => restartWorker(served, random, "SIGKILL"),
  },
  "worker stopped": { strike: (served, random) => restartWorker(served, random, "SIGTERM") },
  "gateway killed": {
    costs: "gateway_lost",
    async strike(served) {
      await endProcess(served.gateway("g2"), "SIGKILL");
      await served.startGateway("g2");
    },
  },
  "leader killed": { strike: async ({ cluster }) => (await cluster.leader()).restart() },
  "all masters killed": {
    async strike({ cluster, load }) {
      await Promise.all(cluster.masters.map((master) => master.kill()));
      await load.passes(1_000);
      await Promise.all(cluster.masters.map((master) => master.restart()));
    },
  },
  "good version": { strike: async (served) => served.outcome(await served.deploy("good")) },
  "leader killed in a deploy": {
    async strike(served, random) {
      const version = await served.deploy("good");
      await sleep(random.float() * 1_000);
      await (await served.cluster.leader()).restart();
      await served.outcome(version);
    },
  },
  "never-ready version": {
    strike: async (served) => served.outcome(await served.deploy("never-ready")),
  },
  "crashing version": {
    costs: "call_broken",
    async strike(served) {
      await served.deploy("crashing");
      await until(async () => {
        await served.load.passes();
        return (await served.client.service("web")).next === null;
      });
    },
  },
  rollback: {
    async strike({ client }) {
      const { rollbackTo } = await client.service("web");
      if (rollbackTo !== null) await client.setService("web", { version: rollbackTo });
    },
  },
};

async function restartWorker({ cluster }: ServedCluster, random: Random, signal: NodeJS.Signals) {
  const id = random.float() < 0.5 ? "w2" : "w3";
  await endProcess(cluster.worker(id), signal);
  cluster.startWorker(id);
}

async function soak(minutes: number, random: Random): Promise<string[]> {
  await using served = await ServedCluster.start({ NODE_OPTIONS: `--import=${probe.href}` });
  const watched = {
    gateway: present(served.gateway("g1").pid, "g1"),
    worker: present(served.cluster.worker("w1").pid, "w1"),
  };
  const wrong: string[] = [];
  const counts = new Map<string, number>();
  const memory: Record<string, number>[] = [];
  const began = performance.now();
  const passed = () => (performance.now() - began) / 60_000;
  let lostPosts = 0;
  while (passed() < minutes) {
    const [name, fault] = random.pick(Object.entries(faults));
    counts.set(name, (counts.get(name) ?? 0) + 1);
    await fault.strike(served, random);
    await served.cluster.workersActive(3);
    await served.settled();
    const failures = await served.failures();
    const isAllowed = (one: FailedCall) => one.method === "POST" && one.code === fault.costs;
    lostPosts += failures.filter(isAllowed).length;
    for (const one of failures) if (!isAllowed(one)) wrong.push(`${name}: ${JSON.stringify(one)}`);
    if (passed() < ((memory.length + 1) * minutes) / 10) continue;
    const resident = mibOf(watched.gateway);
    memory.push({ gateway: await liveMibOf(served), worker: mibOf(watched.worker) });
    const sockets = socketsOf(watched.gateway);
    const costs = `MiB ${JSON.stringify(memory.at(-1))}, ${resident} resident and ${sockets} sockets in the gateway`;
    console.log(`${passed().toFixed(1)} min  ${served.load.answered} calls  ${costs}`);
  }
  await served.stopLoad();
  console.log(`faults: ${[...counts].map(([name, count]) => `${count} × ${name}`).join(", ")}`);
  const { answered, passedOn } = served.load;
  console.log(`${answered} calls answered, ${passedOn} of them by a second gateway`);
  console.log(`${lostPosts} POSTs failed with the process that had them`);
  const doubled = served.doubled().map((id) => `POST ${id} was carried out twice`);
  const leaks = await leaksOf(watched.gateway);
  return [...wrong, ...doubled, ...served.cluster.errors, ...leaks, ...growthOf(memory)];
}

/** Without a load, a gateway has only its port, its standard streams, and its connections to the masters. */
async function leaksOf(gateway: number): Promise<string[]> {
  const idle = until(() => socketsOf(gateway) <= 8, 15_000);
  await idle.catch(() => {});
  console.log(`${socketsOf(gateway)} sockets in the gateway after the load`);
  return socketsOf(gateway) <= 8 ? [] : ["the gateway has leaked connections"];
}

/** A heap grows while it warms up, so the last three samples are compared with the three in the middle. */
function growthOf(memory: readonly Record<string, number>[]): string[] {
  return ["gateway", "worker"].flatMap((name) => {
    const samples = memory.map((sample) => sample[name] ?? 0);
    const [middle, end] = [Math.max(...samples.slice(-7, -4)), Math.min(...samples.slice(-3))];
    return end > middle * 1.1 ? [`the ${name} grew from ${middle} to ${end} MiB`] : [];
  });
}

/** Node enlarges its heap with the rate of calls, so only what survives a collection shows a leak. */
async function liveMibOf(served: ServedCluster): Promise<number> {
  const file = join(served.cluster.dir, "live-memory");
  rmSync(file, { force: true });
  served.gateway("g1").kill("SIGUSR2");
  await until(() => existsSync(file));
  return Number(readFileSync(file, "utf8"));
}

function mibOf(pid: number): number {
  const kib = /VmRSS:\s+(\d+)/.exec(readFileSync(`/proc/${pid}/status`, "utf8"))?.[1];
  return Math.round(Number(kib) / 1024);
}

function socketsOf(pid: number): number {
  return readdirSync(`/proc/${pid}/fd`).filter((fd) => {
    try {
      return readlinkSync(`/proc/${pid}/fd/${fd}`).startsWith("socket:");
    } catch {
      return false; // It was closed in between.
    }
  }).length;
}

const options = {
  minutes: { type: "string", default: "10" },
  seed: { type: "string", default: "1" },
} as const;
const { values } = parseArgs({ options });
const wrong = await soak(Number(values.minutes), new Random(values.seed));
for (const sentence of wrong) console.log(`✖ ${sentence}`);
console.log(wrong.length === 0 ? "✔ no safe call lost, nothing leaked" : `✖ ${wrong.length} wrong`);
process.exitCode = wrong.length === 0 ? 0 : 1;
