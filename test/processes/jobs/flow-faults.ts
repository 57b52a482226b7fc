/** The deploys, reboots and outages of the soak of flows, and the kill of a host. Only that may repeat a step. */
import { execFile } from "node:child_process";
import { readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { promisify } from "node:util";
import { createProducer, SkeinError } from "skein/producer";
import { idleMs } from "../../../src/protocol/headers/own-headers.ts";
import { away, type Fault } from "../../tools/bucket-proxy.ts";
import type { Front } from "../../tools/link-front.ts";
import type { Postgres } from "../../tools/postgres.ts";
import { cli } from "../process-cluster.ts";
import { hasEnded, until } from "../tools.ts";
import { workers, type Target } from "./faults.ts";
import type { FlowHosts } from "./flow-hosts.ts";
import { taskOf } from "./flow-tasks.ts";

export interface FlowTarget extends Target {
  /** The module that the workers watch. */
  readonly app: string;
  readonly hosts: FlowHosts;
  readonly front: Front;
  /** Only on PostgreSQL. */
  readonly cloud: Cloud | undefined;
  /** The longest that a worker or a master may take to stop or to start. */
  readonly boundMs: number;
}

export interface Cloud {
  readonly postgres: Postgres;
  readonly bucket: { fault: Fault | undefined };
  /** Returns the length of the next outage. */
  readonly outageMs: () => number;
}

/** Returns details for the soak's output. */
type Act = (target: FlowTarget) => Promise<string>;

async function deployWorker({ cluster, cloud, random, boundMs }: FlowTarget): Promise<string> {
  const id = random.pick(workers);
  const old = cluster.worker(id);
  old.kill("SIGTERM");
  await until(() => hasEnded(old), boundMs);
  if (old.exitCode !== 0) throw new Error(`${id} exited with ${old.exitCode ?? old.signalCode}`);
  // Its successor must then get large values from the bucket or from other workers.
  if (cloud) rmSync(cluster.workerDir(id), { recursive: true });
  cluster.startWorker(id);
  return id;
}

/** A host has no spool, so it loses its unrecorded steps if it exits during an outage. `allAtOnce` spares it. */
async function deployHost({ hosts, random, boundMs }: FlowTarget): Promise<string> {
  return `pid ${await hosts.replace(random.pick(hosts.running), "SIGTERM", boundMs)}`;
}

export async function killHost({ hosts, random, boundMs, killed }: FlowTarget): Promise<string> {
  const pid = await hosts.replace(random.pick(hosts.running), "SIGKILL", boundMs);
  killed?.add(pid);
  return `pid ${pid}`;
}

async function reloadApp({ app }: FlowTarget): Promise<string> {
  writeFileSync(`${app}.new`, `${readFileSync(app, "utf8")}// a new version\n`);
  renameSync(`${app}.new`, app);
  // The workers notice the change a moment later.
  await sleep(1_000);
  return "";
}

/** A producer enqueues and waits on a link while its token is revoked. The audit would find a job that it created later. */
async function revokeToken({ client, front, random, boundMs }: FlowTarget): Promise<string> {
  const name = `leaver-${random.hex(8)}`;
  const { url, token } = await front.admit(client, name);
  const { relay } = front;
  // Only the leader may cut this link.
  relay.spared.add(token);
  // Under the usual host name, it would share the link that another token has opened.
  const own = url.replace("127.0.0.1", "localhost");
  const jobs = createProducer({ url: own, token, callTimeout: boundMs });
  const refusalOf = (id: string) => codeOf(jobs.enqueue(taskOf(1), 1, { id }));
  const codeOf = (call: Promise<unknown>) =>
    call.then(
      () => undefined,
      (error: unknown) => (error instanceof SkeinError ? error.code : String(error)),
    );
  const repeats = (async () => {
    for (;;) {
      const refusal = await refusalOf("1");
      if (refusal) return refusal;
    }
  })();
  await until(() => relay.hasLink(token), boundMs);
  const parked = await jobs.enqueue(taskOf(2), 2, { delay: "1d" });
  const wait = codeOf(jobs.job(taskOf(2), parked.id).result({ timeout: boundMs }));
  await sleep(random.between(0, 500));
  await client.revokeTokens(name);
  const refusals = [await repeats, await wait, await refusalOf(name)];
  await client.deleteJob(parked.jobId);
  if (refusals.some((code) => code !== "unauthorized"))
    throw new Error(`a revoked token got ${refusals.join(" and ")}`);
  await until(() => !relay.hasLink(token), idleMs / 2);
  return name;
}

/** Each master returns on its own files after the journal was trimmed past them, and then the operator waits. */
async function rebootMasters({ cluster, client, random, boundMs }: FlowTarget): Promise<string> {
  const journal = async () => (await client.status({ strong: true })).journal;
  const order = random.chance(0.5) ? cluster.masters : cluster.masters.toReversed();
  for (const master of order) {
    await master.stop();
    const { index } = await journal();
    await until(async () => (await journal()).trimmed > index, boundMs);
    await master.restart();
    await promisify(execFile)(process.execPath, [cli, "status", "--wait", "--data", cluster.dir]);
  }
  return order.map(({ id }) => id).join(", ");
}

async function stopDatabase({ random }: Target, { postgres }: Cloud, ms: number): Promise<string> {
  const how = random.pick(["stopped", "crashed", "read-only"]);
  const setReadOnly = (value: string) => postgres.set("default_transaction_read_only", value);
  if (how === "read-only") await setReadOnly("on");
  else await (how === "stopped" ? postgres.stop() : postgres.crash());
  await sleep(ms);
  await (how === "read-only" ? setReadOnly("off") : postgres.restart());
  return `PostgreSQL ${how} for ${Math.round(ms / 1_000)} s`;
}

async function cutBucket({ bucket }: Cloud, ms: number): Promise<string> {
  bucket.fault = away;
  await sleep(ms);
  bucket.fault = undefined;
  return `bucket away for ${Math.round(ms / 1_000)} s`;
}

/** The other faults begin at random times in the first half of the database's outage. */
async function allAtOnce(target: FlowTarget, cloud: Cloud): Promise<string> {
  const { cluster, random, boundMs } = target;
  const [leader, ms] = [await cluster.leader(), cloud.outageMs()];
  const later = (act: () => Promise<string>) => sleep(random.between(0, ms / 2)).then(act);
  const details = await Promise.all([
    stopDatabase(target, cloud, ms),
    later(() => cutBucket(cloud, ms)),
    later(async () => `${await deployWorker(target)} deployed`),
    later(() => reloadApp(target).then(() => "app reloaded")),
    later(async () => {
      await leader.kill();
      leader.spawn();
      await until(async () => (await leader.status()) !== undefined, boundMs);
      return `${leader.id} killed`;
    }),
  ]);
  return details.join(", ");
}

export function orderlyFaults(cloud: Cloud | undefined): Record<string, Act> {
  const deploys = {
    "worker deployed": deployWorker,
    "host deployed": deployHost,
    "app reloaded": reloadApp,
    "token revoked": revokeToken,
  };
  if (!cloud) return { ...deploys, "rolling reboot": rebootMasters };
  return {
    ...deploys,
    "database outage": (target) => stopDatabase(target, cloud, cloud.outageMs()),
    "bucket outage": () => cutBucket(cloud, cloud.outageMs()),
    "all at once": (target) => allAtOnce(target, cloud),
  };
}
