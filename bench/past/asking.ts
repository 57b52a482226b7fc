/** Asks one master about the past by plain HTTP, so that no client retries or turns to another master. */
import { setTimeout as sleep } from "node:timers/promises";
import { descendantsOf, until } from "../../test/processes/process-cluster.ts";
import type { ProcessCluster } from "../../test/processes/process-cluster.ts";

export async function ask<Answer>(
  { url, token }: Pick<ProcessCluster, "url" | "token">,
  path: string,
  body?: object,
): Promise<Answer> {
  const headers = { authorization: `Bearer ${token}`, "content-type": "application/json" };
  const sent = body && { method: "POST", body: JSON.stringify(body) };
  const answer = await fetch(`${url}${path}`, { headers, ...sent });
  if (!answer.ok) throw new Error(`${path} was rejected: ${await answer.text()}`);
  return (await answer.json()) as Answer;
}

/** Ends the process of the past, the master's only child, so that the next question is a first one. */
export async function endPastProcess(cluster: ProcessCluster): Promise<void> {
  const children = () => descendantsOf(cluster.master.pid ?? 0).slice(1);
  for (const pid of children()) process.kill(pid, "SIGKILL");
  // A killed child stays listed until the master has learned of its end.
  await until(() => children().length === 0);
}

/** Keeps the process of the past of every master busy. The earlier of two batches makes it rebuild each time. */
export class Readers {
  readonly #cluster: ProcessCluster;
  readonly #batches: readonly number[];
  answered = 0;

  constructor(cluster: ProcessCluster, lastBatch: number) {
    this.#cluster = cluster;
    this.#batches = [lastBatch, lastBatch - 1];
  }

  async during<Result>(work: () => Promise<Result>): Promise<Result> {
    const { urls, token } = this.#cluster;
    const done = new AbortController();
    const reading = urls.map(async (url) => {
      for (let n = 0; !done.signal.aborted; n++) {
        const path = `/v1/status?at=${this.#batches[n % 2]}`;
        // A master that was killed is asked again when it is back.
        await ask({ url, token }, path).then(
          () => this.answered++,
          () => sleep(50),
        );
      }
    });
    try {
      return await work();
    } finally {
      done.abort();
      await Promise.all(reading);
    }
  }

  /** Throws if the past was never read, because the pairs would then compare nothing. */
  get note(): string {
    if (this.answered === 0) throw new Error("no history query succeeded");
    return `${this.answered.toLocaleString("en-US")} concurrent queries`;
  }
}
