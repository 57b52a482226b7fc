/** Every kind of caller, each through its public entry point in the build. */
import { execFile, spawn } from "node:child_process";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { promisify } from "node:util";
import { connect } from "skein";
import { createClient } from "skein/client";
import { createProducer } from "skein/producer";
import { createWorker } from "skein/worker";
import { builtApp } from "../../bench/lib/built-app.ts";
import { createProducer as createFetchProducer } from "../../dist/producer/index.js";
import { cli, endProcess, hasEnded, until } from "../processes/process-cluster.ts";
import { apiOf, valuesOf, type Api } from "./api.ts";
import { insideTask } from "./inside-tasks.ts";
import type { Site, Terms } from "./site.ts";

export interface Place {
  readonly site: Site;
  /** It is unique to the case. */
  readonly id: string;
  /** The addresses of the case's relays. */
  readonly url: string;
  readonly token: string;
  readonly callMs: number;
  readonly defer: (cleanUp: () => unknown) => void;
}

export interface Caller {
  readonly name: string;
  readonly calls: readonly (keyof Api)[];
  /** A caller that costs a process or a thread runs each case on `either` plain HTTP or pinned TLS. */
  readonly wires: "plain" | "both" | "either";
  /** Whether a case waits until the link is in use, or the relay rejects it. */
  readonly link?: "awaited" | "rejected";
  /** It has no connection before a call. */
  readonly isCold?: true;
  /** Those of its token. The default is an admin's. */
  readonly terms?: Terms;
  open(place: Place): Partial<Api> | Promise<Partial<Api>>;
}

const unordered = ["enqueue", "send", "deleteAll", "retryAll", "result", "stream"] as const;
const calls = [...unordered, "burst"] as const;
const ofApp: Terms = { role: "app", app: "shop" };
const ofWorker: Terms = { role: "worker", shared: true };

const producerBy =
  (create: typeof createProducer) =>
  ({ url, token, callMs }: Place) =>
    apiOf(create({ url, token }), callMs);

// oxfmt-ignore
export const callers: readonly Caller[] = [
  { name: "linked producer", calls, wires: "plain", link: "awaited", open: producerBy(createProducer) },
  { name: "linkless producer", calls, wires: "plain", link: "rejected", open: producerBy(createProducer) },
  { name: "fetch producer", calls, wires: "plain", open: producerBy(createFetchProducer) },
  { name: "worker.jobs", calls, wires: "both", link: "awaited", terms: ofApp, open: openWorkerJobs },
  { name: "connect", calls, wires: "both", link: "awaited", open: openSdk },
  { name: "skein/client", calls: unordered, wires: "plain", open: openClient },
  { name: "CLI", calls: ["enqueue", "deleteAll", "result", "stream"], wires: "either", isCold: true, open: openCli },
  { name: "hosted task", calls: ["burst", "result", "steps"], wires: "either", terms: ofWorker, open: openHostedTask },
  { name: "slot task", calls: ["enqueue", "steps"], wires: "either", terms: ofWorker, open: openSlotTask },
];

function openWorkerJobs({ url, token, callMs }: Place): Partial<Api> {
  return apiOf(createWorker({ app: "shop", url, token }).jobs, callMs);
}

async function openSdk({ url, token, callMs, defer }: Place): Promise<Partial<Api>> {
  const skein = await connect({ url, token });
  defer(() => skein.close());
  return apiOf(createProducer({ skein }), callMs);
}

function openClient({ url, token, callMs }: Place): Partial<Api> {
  const client = createClient({ masters: url.split(","), token, retryMs: callMs });
  return {
    view: (id) => client.namedJob("idle", id),
    enqueue: async (id) => (await client.enqueue({ jobs: [{ task: "idle", id }] })).items[0],
    send: async (id) => (await client.sendNamedEvent({ task: "idle", id }, "paid")).outcome,
    deleteAll: (queue) => client.deleteJobs({ filter: `queue:${queue}` }),
    retryAll: (queue) => client.retryJobs({ filter: `tenant:${queue} state:failed` }),
    async result(id) {
      for (;;) {
        const { result } = await client.namedResult("gated", id, { waitMs: 10_000 });
        if (result) return result;
      }
    },
    stream: (id) => valuesOf(client.namedStream("gated", id)),
  };
}

function openCli(place: Place): Partial<Api> {
  const run = async (line: string) => {
    const args = [cli, ...line.split(" "), "--json"];
    const running = promisify(execFile)(process.execPath, args, { env: environmentOf(place) });
    place.defer(() => endProcess(running.child, "SIGKILL"));
    return (await running).stdout.trim();
  };
  return {
    enqueue: async (id) => JSON.parse(await run(`enqueue idle --id ${id} --delay 1h`)),
    deleteAll: async (queue) => JSON.parse(await run(`job delete --filter queue:${queue}`)),
    result: async (id) => JSON.parse(await run(`enqueue gated ${id} --id ${id} --wait`)).result,
    async stream(id) {
      const job = await place.site.jobs.job("gated", id).view();
      const lines = (await run(`job stream ${job.id}`)).split("\n");
      return valuesOf(lines.map((line) => JSON.parse(line)));
    },
  };
}

async function openHostedTask(place: Place): Promise<Partial<Api>> {
  const { id, url, token, defer } = place;
  const worker = createWorker({ app: "host", url, token, labels: { case: id } });
  defer(() => worker.close({ grace: 0 }));
  await worker.handle(insideTask("in-host")).start();
  return callsInside("in-host", place);
}

let app: string | undefined;

async function openSlotTask(place: Place): Promise<Partial<Api>> {
  const { site, id, url, defer } = place;
  app ??= builtApp(new URL("./inside-tasks.ts", import.meta.url));
  const masters = url.split(",").flatMap((one) => ["--master", one]);
  const flags = `--id ${id} --label case=${id} --cpus 1 --data-max 0`.split(" ");
  const worker = spawn(process.execPath, [cli, "worker", "--app", app, ...masters, ...flags], {
    env: environmentOf(place),
    stdio: ["ignore", "ignore", "pipe"],
  });
  defer(() => endProcess(worker, "SIGKILL"));
  const log = text(worker.stderr);
  await until(() => hasEnded(worker) || site.admin.worker(id).then(Boolean, () => false));
  if (hasEnded(worker)) throw new Error(await log);
  return callsInside("in-slot", place);
}

/** Each call becomes a job for the case's own worker. */
function callsInside(task: string, { site: { jobs }, id }: Place): Partial<Api> {
  const needs = { labels: { required: { case: id } } };
  const inside = (method: keyof Api) => async (argument: string) => {
    const job = await jobs.enqueue(task, [method, argument], { needs });
    return jobs.job(task, job.id).result();
  };
  const methods = ["view", "enqueue", "burst", "result", "steps"] as const;
  return Object.fromEntries(methods.map((method) => [method, inside(method)]));
}

function environmentOf({ site, id, url, token }: Place): NodeJS.ProcessEnv {
  const own = join(site.cluster.dir, id);
  return {
    ...process.env,
    SKEIN_URL: url,
    SKEIN_TOKEN: token,
    SKEIN_DATA: own,
    XDG_CONFIG_HOME: own,
  };
}
