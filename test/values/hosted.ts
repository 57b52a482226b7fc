// A master and a hosted worker in the test's own process, where Vitest reports whatever would crash an application.

import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { silentLog } from "../../src/lib/log.ts";
import { startMaster } from "../../src/master/master.ts";
import { connect, type Task } from "../../src/sdk/index.ts";
import { createWorker, type HostedWorkerOptions } from "../../src/worker/hosted/index.ts";

/** A stall of a busy machine must not fail a call. */
export const patient = { callTimeout: "1m" } as const;

export async function startHosted(
  tasks: readonly Task<never, unknown>[],
  options: Partial<HostedWorkerOptions> = {},
  places = 100,
) {
  await using opening = new AsyncDisposableStack();
  const dataDir = await mkdtemp(join(tmpdir(), "skein-values-"));
  opening.defer(() => rm(dataDir, { recursive: true, force: true, maxRetries: 3 }));
  const { url, token } = opening.use(
    await startMaster({ dataDir, port: 0, journalUrl: "memory:", log: silentLog }),
  );
  const skein = opening.use(await connect({ url, token }));
  const worker = opening.use(createWorker({ app: "values", url, token, ...patient, ...options }));
  for (const task of tasks) worker.handle(task);
  worker.setConcurrency({ queue: "default" }, places);
  await worker.start();
  const closer = opening.move();
  return { url, token, skein, worker, [Symbol.asyncDispose]: () => closer[Symbol.asyncDispose]() };
}
