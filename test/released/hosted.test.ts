// An application with `skein/worker` is upgraded either together with its local master, or after its cluster.

import { rename, rm } from "node:fs/promises";
import { join } from "node:path";
import { test } from "vitest";
import { Said } from "../faults/tools.ts";
import { ProcessCluster } from "../processes/process-cluster.ts";
import { installRelease, unpackData } from "./releases.ts";
import { expectAppToContinue, projectWith, runReader, storedToken } from "./travel.ts";

test("an upgraded application starts a master in its folder of 0.8.0, and continues its flows", async () => {
  await using project = await projectWith("app.cjs");
  const data = join(project.folder, ".skein");
  await rename(unpackData("0.8.0", project.folder), data);
  // On this machine, the stored port may belong to another program.
  for (const file of ["launcher/port", "masters/m1/address"]) await rm(join(data, file));
  try {
    await runReader(project, "app.cjs", { SKEIN_URL: undefined, SKEIN_TOKEN: undefined });
  } finally {
    await new Said(["master", "stop", "--data", data]).ended();
  }
});

test("an application that still runs 0.8.0 continues its flows under today's master", async () => {
  using installed = installRelease("0.8.0");
  await using cluster = await ProcessCluster.start({ workers: 0, dir: unpackData("0.8.0") });
  await expectAppToContinue("app.cjs", cluster, storedToken(cluster), installed.folder);
});
