/** `skein master --database` on an empty disk, and an application that sends it jobs and runs them. */
import { spawn } from "node:child_process";
import { createHash, randomUUID } from "node:crypto";
import { mkdtemp, readFile, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createWorker, defineTask } from "skein/worker";
import { createClient } from "../../../src/client/client.ts";
import { freePorts } from "../../../src/lib/port/free-ports.fixture.ts";
import { cli } from "../../../test/processes/process-cluster.ts";
import { endProcess, hasEnded, until } from "../../../test/processes/tools.ts";
import type { Postgres } from "../../../test/tools/postgres.ts";
import { peakMibOf } from "../../lib/usage.ts";
import { masterEnv } from "../../systems/master-env.ts";

export const boundMs = 300_000;
const bulkJobs = 2_000;

export type Service = Awaited<ReturnType<typeof startService>>;

/** Resolves once the worker is registered. `open` ends the master with SIGKILL. */
export async function startService(open: AsyncDisposableStack, postgres: Postgres) {
  const dir = await mkdtemp(join(tmpdir(), "skein-restore-"));
  open.defer(() => rm(dir, { recursive: true, force: true }));
  const [port] = await freePorts(1);
  const url = `http://127.0.0.1:${port}`;
  const began = performance.now();
  const seconds = () => (performance.now() - began) / 1_000;
  const args = [cli, "master", "--database", "--data", dir, "--port", String(port)];
  const master = spawn(process.execPath, args, {
    env: { ...masterEnv, DATABASE_URL: postgres.tcpUrl() },
    stdio: ["ignore", "ignore", "pipe"],
  });
  open.defer(() => endProcess(master, "SIGKILL"));
  let log = "";
  master.stderr.setEncoding("utf8").on("data", (text: string) => (log += text));
  await until(async () => {
    if (hasEnded(master)) throw new Error(`the master has exited: ${log}`);
    return (await fetch(`${url}/readyz`).catch(() => undefined))?.ok ?? false;
  }, boundMs);
  const readySeconds = seconds();
  const token = (await readFile(join(dir, "token"), "utf8")).trim();
  const peakMib = () => peakMibOf(master.pid ?? 0);
  return { readySeconds, seconds, peakMib, ...(await startApplication(open, url, token)) };
}

async function startApplication(open: AsyncDisposableStack, url: string, token: string) {
  const client = createClient({ masters: [url], token });
  const count = async (filter: string) => (await client.jobs({ filter, limit: 1 })).total ?? 0;
  let unfinished = 0;
  const run = (_input: ReturnType<typeof jobOf>["input"]) => {
    unfinished--;
    return randomUUID();
  };
  const worker = createWorker({ app: "shop", url, token, callTimeout: "90s" });
  open.defer(() => worker.close());
  worker.handle(defineTask({ name: "mail", run })).setConcurrency({ queue: "default" }, 1_000);
  await worker.start();
  return {
    jobs: worker.jobs,
    async succeeded(): Promise<number> {
      await until(async () => (await count("state:unfinished")) === 0, boundMs);
      return count("state:succeeded");
    },
    /** Sends jobs in one request, once the worker has nearly caught up. Returns the number of the next job. */
    async send(first: number, length = bulkJobs): Promise<number> {
      await until(() => unfinished <= 2 * bulkJobs, boundMs);
      unfinished += length;
      await worker.jobs.enqueueMany(Array.from({ length }, (_, i) => jobOf(first + i)));
      return first + length;
    },
  };
}

export function jobOf(order: number) {
  const input = {
    user: uuidOf(`user ${order}`),
    to: `user${order}@example.com`,
    template: "order-confirmation",
    subject: "Your order has been confirmed and will ship soon",
    order,
  };
  return { task: "mail", id: uuidOf(`job ${order}`), input };
}

/** It compresses no better than a random UUID, but a later run can compute it again. */
function uuidOf(text: string): string {
  const hex = createHash("md5").update(text).digest("hex");
  return hex.replace(/^(.{8})(.{4}).(.{3}).(.{3})/, "$1-$2-4$3-8$4-");
}
