// A sample cluster, modeled on a small film studio, that exercises everything the dashboard shows.

import type { Skein } from "skein";
import type { ProcessCluster } from "../processes/process-cluster.ts";
import { until } from "../processes/process-cluster.ts";
import {
  checkNoise,
  denoise,
  encodeShot,
  mailArtist,
  renderFrame,
  simulateCloth,
} from "./studio-tasks.ts";

export interface Studio {
  /** Frames of a shot; most succeeded, some failed, and others waited for them. */
  readonly rendered: string;
  /** One task that failed twice, and its job. */
  readonly failed: string;
  /** Keeps running during the screenshots. */
  readonly running: string;
  /** Waits for a GPU that no worker has. */
  readonly waiting: string;
  /** A killed worker whose tasks moved elsewhere. */
  readonly dead: string;
  /** One of many small jobs. It has failed. */
  readonly mail: string;
}

const frames = (count: number, shot: string) =>
  Array.from({ length: count }, (_, frame) => ({ frame, shot }));

/** The rack of each worker. */
const racks = { ash: "a", birch: "a", cedar: "b", elm: "b", fir: "c" } as const;

export async function openStudio(cluster: ProcessCluster, skein: Skein): Promise<Studio> {
  for (const [id, rack] of Object.entries(racks)) {
    cluster.startWorker(id, ["--memory", "8GiB", "--label", `rack=${rack}`]);
  }
  await cluster.workersActive(Object.keys(racks).length);
  const { client } = skein;
  const film = { queue: "film", labels: { film: "geese", shot: "12" } };

  const mails = await Promise.all(
    frames(300, "11").map((input) =>
      skein.submit(mailArtist, input, { queue: "mail", labels: { frame: `11-${input.frame}` } }),
    ),
  );
  const gpu = await skein.map(denoise, [1, 2, 3, 4], { ...film, priority: 5 });
  const shot = await skein.map(renderFrame, frames(240, "12"), film);
  await skein.map(checkNoise, shot.outputs, film);
  await skein.submit(encodeShot, { frames: shot.outputs }, film);
  await until(async () => (await shot.view()).counts.succeeded > 60, 120_000);
  await cluster.killWorker("fir");
  await until(async () => (await shot.view()).ended !== null, 240_000);

  const next = await skein.map(renderFrame, frames(2_400, "13"), {
    queue: "film",
    labels: { film: "geese", shot: "13" },
  });
  await skein.map(
    simulateCloth,
    Array.from({ length: 3_000 }, (_, step) => step),
    {
      queue: "simulation",
      labels: { film: "geese", cloth: "sail" },
    },
  );
  await client.setQueue("archive", { paused: true, pausedReason: "the tape robot is serviced" });
  await skein.map(simulateCloth, [1, 2, 3], { queue: "archive", labels: { team: "archive" } });
  await skein.schedule(
    "dailies",
    { cron: "30 2 * * MON-FRI", timezone: "Europe/Berlin" },
    simulateCloth,
    1,
    film,
  );
  await skein.schedule("cloth-check", { every: "6h" }, simulateCloth, 2);
  await client.runSchedule("cloth-check");
  await skein.keep("textures", await skein.put(new Uint8Array(24e6), { name: "textures.exr" }));
  await skein.keep("geese-camera", { lens: 35, frames: 240 }, { for: "90d" });
  await client.cordonWorker("elm", { reason: "new disk at noon" });
  await until(async () => (await next.view()).counts.succeeded > 40, 120_000);
  return {
    rendered: shot.id,
    failed: `${shot.id}/7`,
    running: next.id,
    waiting: gpu.id,
    dead: "fir",
    mail: mails[7]?.id ?? "",
  };
}
