// The last copies of a named file on real processes: through a power cut, a person's word, and a new master.

import { existsSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { skein as command } from "../../faults/tools.ts";
import { until } from "../process-cluster.ts";
import { textOf } from "./copy-tasks.ts";
import { Machines } from "./machines.ts";

test.concurrent("a restarted master names the holders of a file, and only --force gives them up (B14)", async (context) => {
  const { cluster, skein } = await Machines.start(context, ["b", "c"]);
  await skein.keep("model", await skein.put(textOf("model")));
  await Promise.all([cluster.killWorker("b"), cluster.killWorker("c")]);
  await until(async () => (await skein.client.blobs()).noCopy === 1);
  await cluster.killMaster();
  await cluster.startMaster();
  const notes = async () => (await skein.client.blobs()).notes.join();
  await until(async () => (await notes()).includes("Restart b or c."), 120_000);
  await until(async () => (await skein.client.worker("b")).lastCopies === 1, 120_000);
  const refused = await command(cluster, "worker", "remove", "b");
  expect(refused.stderr).toContain("skein worker remove b --force");
  await command(cluster, "worker", "remove", "b", "c", "--force");
  await until(async () => (await notes()).includes("no worker is known to have one"));
});

test.concurrent("a master that was away copies the blobs that only another master keeps (B13)", async (context) => {
  const { cluster, skein } = await Machines.start(context, ["b"], { masters: 2 });
  const [standby] = await cluster.standbys();
  await standby?.kill();
  const file = await skein.put(textOf("model"));
  await skein.keep("model", file);
  await standby?.restart();
  const folder = join(cluster.dir, "masters", standby?.id ?? "", "payloads", file.hash.slice(0, 2));
  await until(
    () => existsSync(folder) && readdirSync(folder).includes(`${file.hash}.${file.size}`),
  );
});
