/** Workers on separate machines, and the questions that tests of copies ask about them. */
import { createHash } from "node:crypto";
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import type { Skein } from "skein";
import type { TestContext } from "vitest";
import { findBlobFile } from "../../../src/payloads/blobs/blob-files.ts";
import { ProcessCluster, until, type ProcessClusterOptions } from "../process-cluster.ts";
import { make, textOf, type Making } from "./copy-tasks.ts";

/** The hash of what `make` returns. */
export function hashOf(word: string, length?: number): string {
  return createHash("sha256")
    .update(JSON.stringify(textOf(word, length)))
    .digest("hex");
}

export const on = (worker: string) => ({ needs: { labels: { required: { name: worker } } } });

export class Machines {
  readonly cluster: ProcessCluster;
  readonly skein: Skein;

  private constructor(cluster: ProcessCluster, skein: Skein) {
    this.cluster = cluster;
    this.skein = skein;
  }

  /** The cluster ends with the test. */
  static async start(
    test: TestContext,
    ids: readonly string[],
    options: Partial<ProcessClusterOptions> = {},
  ): Promise<Machines> {
    const cluster = await ProcessCluster.start({ workers: 0, machines: true, ...options });
    test.onTestFailed(() => console.log(cluster.stderr));
    test.onTestFinished(() => cluster[Symbol.asyncDispose]());
    const skein = await cluster.connect();
    test.onTestFinished(() => skein[Symbol.asyncDispose]());
    const machines = new Machines(cluster, skein);
    await machines.add(...ids);
    return machines;
  }

  /** Starts workers, and waits until they keep blobs. The first letter of an id is the worker's zone. */
  async add(...ids: readonly string[]): Promise<void> {
    const pids = ids.map((id) => {
      return this.cluster.startWorker(id, ["--label", `name=${id}`, "--label", `zone=${id[0]}`])
        .pid;
    });
    await until(async () => {
      const { items } = await this.skein.client.workers();
      if (!pids.every((pid) => items.some((one) => one.pid === pid && one.connected))) return false;
      const { workers } = await this.skein.client.blobs();
      return ids.every((id) => workers.some((one) => one.id === id));
    });
  }

  /** Runs `make` on a worker, and waits until its outcome is recorded. */
  async made(worker: string, making: Making) {
    const task = await this.skein.submit(make, making, on(worker));
    await task.result();
    return task;
  }

  /** The workers and masters whose copies the leader can reach. */
  async holders(hash: string): Promise<string[]> {
    const { workers, masters } = await this.skein.client.payloadCopies(hash);
    return [...workers, ...masters].toSorted();
  }

  /** Those of the workers that have the complete file. */
  async disksWith(hash: string, ids: readonly string[]): Promise<string[]> {
    const dirs = ids.map((id) => join(this.cluster.workerDir(id), "blobs"));
    const found = await Promise.all(dirs.map((dir) => findBlobFile([dir], hash)));
    return ids.filter((_, i) => found[i] !== undefined);
  }

  /** Waits until a copy has begun. A bundle is smaller than this. */
  async receiving(): Promise<void> {
    await until(async () => {
      const { workers } = await this.skein.client.blobs();
      return workers.some(({ receivedBytes }) => receivedBytes > 300_000);
    });
  }

  file(name: string): string {
    return join(this.cluster.dir, name);
  }
}

export function linesOf(file: string): string[] {
  return existsSync(file) ? readFileSync(file, "utf8").split("\n").slice(0, -1) : [];
}
