// The sample studio's services: one under load in a deploy, one that is ready, one asleep and one that failed.

import { setTimeout as sleep } from "node:timers/promises";
import type { Skein } from "skein";
import { until, type ProcessCluster } from "../processes/process-cluster.ts";
import { serveSite, startGateway } from "./services.fixture.ts";

/** The charts get a point every 5 s. */
const pointsShown = 18;

/** Calls go on until the result is disposed. */
export async function openServices(
  cluster: ProcessCluster,
  skein: Skein,
): Promise<AsyncDisposable> {
  const { client } = skein;
  for (const [id, zone] of Object.entries({ ash: "east", birch: "west" })) {
    cluster.startWorker(id, ["--memory", "8GiB", "--label", `zone=${zone}`]);
  }
  await cluster.workersActive(2);
  const gateway = await startGateway(cluster, skein);
  const serve = (settings: Parameters<typeof serveSite>[2]) => serveSite(cluster, skein, settings);
  const env = { DATABASE_URL: "postgres://frames", SESSION_KEY: "geese" };
  const gallery = { name: "gallery", routes: ["/", "gallery.example.com"], health: "/healthz" };
  await serve({ ...gallery, replicas: "3..10", env });
  await serve({ name: "reviews", routes: ["/reviews"], replicas: 2 });
  const stop = new AbortController();
  const callers = ["/", "/", "/", "/reviews"].map((path) => call(gateway.url + path, stop.signal));
  await serve({ name: "thumbnails", replicas: "0..8" });
  const broken = { env: { CRASH: "Error: BUCKET is not set" } };
  // These two are meant to fail.
  await serve({ name: "uploads", routes: ["/uploads"], ...broken }).catch(() => {});
  await serve({ name: "gallery", ...broken }).catch(() => {});
  while ((await client.service("gallery")).series.length < pointsShown) await sleep(1_000);
  await client.setService("gallery", { env: { HOLD: "1" } });
  await until(async () => {
    const { replicaList } = await client.service("gallery");
    return replicaList.some(({ version, task }) => version === 3 && task > 0);
  }, 120_000);
  return {
    [Symbol.asyncDispose]: async () => {
      stop.abort();
      await Promise.all(callers);
      await gateway[Symbol.asyncDispose]();
    },
  };
}

/** The load rises and falls, and a few calls fail. */
async function call(url: string, signal: AbortSignal): Promise<void> {
  while (!signal.aborted) {
    const path = url.endsWith("/") && Math.random() < 0.004 ? "frames/broken" : "";
    await (await fetch(url + path)).text();
    await sleep(25 + 20 * Math.sin(Date.now() / 12_000));
  }
}
