/** The same small jobs in Skein and in BullMQ. Each side has one worker, in a process of its own. */
import type { Closer } from "../../src/lib/closer.ts";
import { ProcessCluster } from "../../test/processes/process-cluster.ts";
import { connectionTo, loadBullmq } from "../peers/bullmq-api.ts";
import { ensurePeersInstalled } from "../peers/install.ts";
import { startRedis } from "../peers/servers.ts";
import { startInChildren } from "../peers/workers.ts";
import { noop } from "../tasks.ts";

export const callers = 64;

export type Shape = "stream" | "answer";
/** Each function returns when that many jobs have run. */
type Side = Readonly<Record<Shape, (count: number) => Promise<void>>>;

export async function openSkein(open: Closer): Promise<Side> {
  const cluster = open.use(await ProcessCluster.start({ workers: 1, cpus: 2 }));
  const skein = open.use(await cluster.connect());
  const succeeded = async () => (await skein.client.jobs({ filter: "state:succeeded" })).total ?? 0;
  return {
    async stream(count) {
      const wanted = (await succeeded()) + count;
      await fromCallers(count, (n) => skein.submit(noop, n));
      while ((await succeeded()) < wanted) await new Promise((done) => setTimeout(done, 50));
    },
    answer: (count) => fromCallers(count, async (n) => check(n, await skein.run(noop, n))),
  };
}

export async function openBullmq(open: Closer, jobsMax: number): Promise<Side> {
  ensurePeersInstalled(console.error);
  const started = await startRedis("always");
  if (started.kind === "missing") throw new Error(started.reason);
  const connection = connectionTo(open.use(started.server));
  const settings = { kind: "bullmq", connection, queue: "jobs", concurrency: 200 } as const;
  const workers = open.use(await startInChildren(settings, jobsMax, 1));
  const { Queue, QueueEvents } = await loadBullmq();
  const queue = new Queue(settings.queue, { connection }).setMaxListeners(0);
  open.defer(() => queue.close());
  let events: InstanceType<typeof QueueEvents> | undefined;
  open.defer(() => events?.close());
  let added = 0;
  const add = () => queue.add("noop", { index: added++ });
  return {
    async stream(count) {
      await fromCallers(count, add);
      await workers.waitFor(added);
    },
    async answer(count) {
      // Listening costs time, so only the callers that need it pay for it.
      const heard = (events ??= new QueueEvents(settings.queue, { connection }).setMaxListeners(0));
      await heard.waitUntilReady();
      await fromCallers(count, async () => {
        const job = await add();
        check(job.data.index, await job.waitUntilFinished(heard, 60_000));
      });
    },
  };
}

async function fromCallers(count: number, call: (n: number) => Promise<unknown>): Promise<void> {
  let next = 0;
  const caller = async () => {
    while (next < count) await call(next++);
  };
  await Promise.all(Array.from({ length: callers }, caller));
}

function check(n: number, result: unknown): void {
  if (result !== n) throw new Error(`job ${n} gave ${String(result)}`);
}
