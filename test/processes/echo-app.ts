// Starts a worker with an app whose tasks return their input, for tests that enqueue by name.

import { mkdir, symlink, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { until, type ProcessCluster } from "./process-cluster.ts";

const root = fileURLToPath(new URL("../..", import.meta.url));

/** Resolves with the app's module once the leader knows the tasks. `run` replaces their code, and they subscribe to `topic`. */
export async function startEchoApp(
  cluster: ProcessCluster,
  id: string,
  names: readonly string[],
  run = "(input) => input",
  app = "echo",
  topic?: string,
): Promise<string> {
  const project = join(cluster.dir, app === "echo" ? "app" : app);
  await mkdir(join(project, "node_modules"), { recursive: true });
  await symlink(root, join(project, "node_modules/skein"));
  await writeFile(join(project, "package.json"), JSON.stringify({ name: app, type: "module" }));
  const subscribe = topic ? `subscribe: defineTopic({ name: "${topic}" }), ` : "";
  const tasks = names.map(
    (name, i) =>
      `export const t${i} = defineTask({ name: "${name}", perSlot: 50, ${subscribe}run: ${run} });`,
  );
  const file = join(project, "jobs.js");
  await writeFile(
    file,
    `import { defineLimit, defineTask, defineTopic } from "skein";\n${tasks.join("\n")}\n`,
  );
  cluster.startWorker(id, ["--app", file]);
  await using skein = await cluster.connect();
  await until(async () => (await skein.client.workers()).items.some((one) => one.id === id));
  return file;
}
