// An application with `skein/worker` is upgraded either together with its local master, or after its cluster.

import { rename, rm } from "node:fs/promises";
import { join } from "node:path";
import { test } from "vitest";
import { Said } from "../faults/tools.ts";
import { ProcessCluster } from "../processes/process-cluster.ts";
import { installRelease, previousRelease, releasesSince, unpackData } from "./releases.ts";
import { expectAppToContinue, projectWith, runReader } from "./stored-apps.ts";

// Version 0.8.0 introduced `skein/worker`.
test.for(releasesSince("0.8.0"))(
  "an upgraded application starts a master in its folder of %s, and continues its flows",
  async (release) => {
    const app = { release, file: "app.cjs" } as const;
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
  },
);

test(`an application that still runs ${previousRelease} continues its flows under today's master`, async () => {
  using installed = installRelease(previousRelease);
  await using cluster = await ProcessCluster.start({
    workers: 0,
    dir: unpackData(previousRelease),
  });
  const app = { release: previousRelease, file: "app.cjs" } as const;
  await expectAppToContinue(app, cluster, { skein: installed.folder });
});
