// Plays one seed of a channel: a producer enqueues, publishes and cancels without waiting, while its links break or
// fall silent, and the master restarts. Every call must take effect once, and the jobs must keep the order of the calls.

import { defineTopic } from "../../src/protocol/topics/topic.ts";
import { defineTask } from "../../src/sdk/define-task.ts";
import type { Random } from "../simulator/random.ts";
import { Cluster } from "./cluster.ts";
import type { Report } from "./report.ts";
import { pause } from "./virtual-time.ts";

const moves = 60;
const topic = defineTopic<number>({ name: "news" });
/** The jobs stay in the state, where their numbers show their order. */
const delay = "1d";

export async function playChannel(random: Random, report: Report): Promise<void> {
  const tasks = () => [
    defineTask({ name: "mail", run: () => null }),
    defineTask({ name: "index", subscribe: topic, run: () => null }),
  ];
  const cluster = await Cluster.start({ tasks }, report);
  // A restart gives the cluster another producer, but this one must find its way back.
  const { jobs } = cluster;
  const [calls, kept]: [Promise<void>[], string[]] = [[], []];
  const expectCreated = (id: string, { created }: { readonly created: boolean }) => {
    if (!created)
      report.fault("outcome changed", `the only call for ${id} was told of a duplicate`);
  };
  const cancelled = async (id: string) => {
    expectCreated(id, await jobs.enqueue("mail", 0, { id, delay }));
    await jobs.job("mail", id).cancel();
    const { state } = await jobs.job("mail", id).view();
    if (state !== "cancelled") report.fault("cancel ignored", `${id} is ${state}`);
  };
  try {
    for (let n = 0; n < moves; n++) {
      const [kind, options] = [
        random.pick(["job", "job", "message", "cancel"]),
        { id: `n${n}`, delay } as const,
      ];
      const { id } = options;
      report.say(`${kind} ${n}`);
      if (kind === "cancel") calls.push(cancelled(`c${n}`));
      else {
        const sent =
          kind === "job" ? jobs.enqueue("mail", n, options) : jobs.publish(topic, n, options);
        calls.push(sent.then((result) => expectCreated(id, result)));
        kept.push(kind === "job" ? id : `topic/news/${id}`);
      }
      await pause(random.pick([1, 1, 1, 3, 30, 400]));
      if (random.chance(0.15)) await disturb(cluster, random, report);
    }
    await Promise.all(calls);
    const found = cluster.callerIds.filter((id) => !id.startsWith("c"));
    const at = [...kept, undefined].findIndex((id, i) => id !== found[i]);
    if (at >= 0) report.fault("created out of order", `${found[at]} has the place of ${kept[at]}`);
  } finally {
    await cluster.stop();
  }
}

async function disturb(cluster: Cluster, random: Random, report: Report): Promise<void> {
  const fault = random.pick(["cut", "cut", "cut", "inbound", "outbound", "restart"] as const);
  report.say(fault);
  report.situations.push(fault);
  if (fault === "cut") cluster.cutConnections();
  else if (fault === "restart") await cluster.restartMaster();
  else void cluster.partition(fault, random.pick([50, 1_500, 5_000]));
}
