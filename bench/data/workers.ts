/** A master and the workers w0, w1, …, which act as separate machines, and what they have sent. */
import { setTimeout as sleep } from "node:timers/promises";
import { numbersTo, warmUp } from "../../test/fleet/data/spread.ts";
import { eventually } from "../../test/fleet/fleet.ts";
import { ProcessCluster } from "../../test/processes/process-cluster.ts";
import type { Row } from "../rows.ts";

export const mib = 2 ** 20;

export const sizeText = (bytes: number) =>
  bytes >= 1_024 * mib ? `${bytes / 1_024 / mib} GiB` : `${bytes / mib} MiB`;

/** The fields of a row that is measured once. */
export const single = (value: number, unit = "×"): Pick<Row, "value" | "unit" | "samples"> => {
  return { value, unit, samples: [value] };
};

/** Workers read their counters once a second, and report them once a second. */
const countersLagMs = 2_500;

export async function startWorkers(count: number, { rate = 0, machines = true } = {}) {
  const workerArgs = rate > 0 ? ["--data-rate", `${rate / 1e6}MB`] : [];
  const cluster = await ProcessCluster.start({ workers: 0, machines, workerArgs });
  try {
    const skein = await cluster.connect();
    const readers = numbersTo(count);
    for (const n of [0, ...readers]) {
      cluster.startWorker(`w${n}`, ["--label", `n=${n}`]);
      // Too many starts at once would keep the others from sending their heartbeats.
      if (n % 8 !== 7 && n < count) continue;
      await eventually(async () => (await skein.client.blobs()).workers.length > n);
    }
    await warmUp(skein, readers);
    const counters = async () => {
      await sleep(countersLagMs);
      const { workers } = await skein.client.blobs();
      return {
        bySource: workers.find(({ id }) => id === "w0")?.sentBytes ?? NaN,
        byMaster: await sentByMaster(cluster),
        received: workers.reduce((sum, { receivedBytes }) => sum + receivedBytes, 0),
      };
    };
    const close = async () => {
      await skein[Symbol.asyncDispose]();
      await cluster[Symbol.asyncDispose]();
    };
    return { cluster, skein, readers, counters, [Symbol.asyncDispose]: close };
  } catch (error) {
    await cluster[Symbol.asyncDispose]();
    throw error;
  }
}

async function sentByMaster({ url, token }: ProcessCluster): Promise<number> {
  const response = await fetch(`${url}/metrics`, { headers: { authorization: `Bearer ${token}` } });
  return Number(/^skein_payload_sent_bytes_total\S* (\S+)/m.exec(await response.text())?.[1]);
}
