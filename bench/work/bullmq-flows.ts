/**
 * Parents with children in BullMQ, on a Redis that syncs every second. Its parents do not read the results of
 * their children, and its client does not read those of the parents. Skein's do both.
 */
import type { Closer } from "../../src/lib/closer.ts";
import { connectionTo, loadBullmq } from "../peers/bullmq-api.ts";
import { ensurePeersInstalled } from "../peers/install.ts";
import { startRedis } from "../peers/servers.ts";
import { startInChildren } from "../peers/workers.ts";
import { childrenEach } from "./flow-tasks.ts";

/** The flows in one call of `addBulk`, which makes about as many jobs as in the other rows of BullMQ. */
const flowsAtOnce = 50;
const queue = "flows";
const jobsEach = childrenEach + 1;

/** Returns a function that runs one round, and gives its flows a second. */
export async function openBullmqFlows(open: Closer, parents: number, roundsMax: number) {
  ensurePeersInstalled(console.error);
  const started = await startRedis("everysec");
  if (started.kind === "missing") throw new Error(`${started.reason}. Or use --no-peers.`);
  const connection = connectionTo(open.use(started.server));
  const settings = { kind: "bullmq", connection, queue, concurrency: 50 } as const;
  const workers = open.use(await startInChildren(settings, roundsMax * parents * jobsEach, 2));
  const producer = new (await loadBullmq()).FlowProducer({ connection });
  open.defer(() => producer.close());
  let jobs = 0;
  const job = () => ({ name: "noop", queueName: queue, data: { index: jobs++ } });
  const flow = () => ({ ...job(), children: Array.from({ length: childrenEach }, job) });
  return async () => {
    const began = performance.now();
    for (let left = parents; left > 0; left -= flowsAtOnce) {
      await producer.addBulk(Array.from({ length: Math.min(left, flowsAtOnce) }, flow));
    }
    await workers.waitFor(jobs);
    return (parents * 1_000) / (performance.now() - began);
  };
}
