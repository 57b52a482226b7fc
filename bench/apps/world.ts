/** A cluster whose workers have loaded the app of tasks.ts, with a producer and a client. */
import { join } from "node:path";
import { createProducer, type Producer } from "skein/producer";
import type { Closer } from "../../src/lib/closer.ts";
import { ProcessCluster } from "../../test/processes/process-cluster.ts";
import type { ProcessClusterOptions } from "../../test/processes/process-cluster.ts";
import { builtApp } from "../built-app.ts";
import { readNotes } from "../task-notes.ts";

export type World = Awaited<ReturnType<typeof startWorld>>;

export const newBuild = (): string => builtApp(new URL("./tasks.ts", import.meta.url));

export async function startWorld(open: Closer, options: Partial<ProcessClusterOptions> = {}) {
  const cluster = open.use(
    await ProcessCluster.start({
      workers: 1,
      cpus: 2,
      ...options,
      workerArgs: options.workerArgs ?? ["--app", newBuild()],
      env: (dir) => ({ TEST_NOTES: join(dir, "notes"), ...options.env?.(dir) }),
    }),
  );
  const { client } = open.use(await cluster.connect());
  const jobs = createProducer({
    url: cluster.urls.join(),
    token: cluster.token,
    callTimeout: "2m",
  });
  return {
    cluster,
    client,
    jobs,
    notes: () => readNotes(join(cluster.dir, "notes")),
    count: async (filter: string) => (await client.jobs({ filter, limit: 1 })).total ?? 0,
  };
}

/** Each job has its number as its input and as its id. */
export async function enqueueRange(jobs: Producer, task: string, from: number, to: number) {
  const numbers = Array.from({ length: to - from }, (_, i) => from + i);
  await jobs.enqueueMany(numbers.map((n) => ({ task, input: n, id: String(n) })));
}
