// An application with `skein/worker` is upgraded either together with its local master, or after its cluster.

import { rename, rm } from "node:fs/promises";
import { join } from "node:path";
import { test } from "vitest";
import { Said } from "../faults/tools.ts";
import { ProcessCluster } from "../processes/process-cluster.ts";
import { installRelease, unpackData, type Release } from "./releases.ts";
import { expectAppToContinue, projectWith, runReader } from "./stored-apps.ts";

export function testHostedUpgrades(release: Release): void {
  const app = { release, file: "app.cjs" } as const;

  test(`an upgraded application starts a master in its folder of ${release}, and continues its flows`, async () => {
    await using project = await projectWith(app);
    const data = join(project.folder, ".skein");
    await rename(unpackData(release, project.folder), data);
    // On this machine, the stored port may belong to another program.
    for (const file of ["launcher/port", "masters/m1/address"]) await rm(join(data, file));
    try {
      await runReader(project, app, { SKEIN_URL: undefined, SKEIN_TOKEN: undefined });
    } finally {
      await new Said(["master", "stop", "--data", data]).ended();
    }
  });

  test(`an application that still runs ${release} continues its flows under today's master`, async () => {
    using installed = installRelease(release);
    await using cluster = await ProcessCluster.start({ workers: 0, dir: unpackData(release) });
    await expectAppToContinue(app, cluster, { skein: installed.folder });
  });
}
