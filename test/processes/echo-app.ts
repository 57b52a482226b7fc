// Starts a worker with an app whose tasks return their input, for tests that enqueue by name.

import { mkdir, symlink, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { until, type ProcessCluster } from "./process-cluster.ts";

const root = fileURLToPath(new URL("../..", import.meta.url));

/** Resolves once the leader knows the tasks. */
export async function startEchoApp(
  cluster: ProcessCluster,
  id: string,
  names: readonly string[],
): Promise<void> {
  const project = join(cluster.dir, "app");
  await mkdir(join(project, "node_modules"), { recursive: true });
  await symlink(root, join(project, "node_modules/skein"));
  await writeFile(join(project, "package.json"), '{"name": "echo", "type": "module"}');
  const tasks = names.map(
    (name, i) =>
      `export const t${i} = defineTask({ name: "${name}", perSlot: 50, run: (input) => input });`,
  );
  const file = join(project, "jobs.js");
  await writeFile(file, `import { defineTask } from "skein";\n${tasks.join("\n")}\n`);
  cluster.startWorker(id, ["--app", file]);
  await using skein = await cluster.connect();
  await until(async () => (await skein.client.workers()).items.some((one) => one.id === id));
}
