/** A service with a range, under real calls through a real gateway. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { skein as run } from "../faults/tools.ts";
import { endProcess, ProcessCluster } from "./process-cluster.ts";

const times = "scaleDownMs=2000,scaleDownMaxMs=2000,sleepAfterMs=4000";
const web = `
  import { setTimeout as sleep } from "node:timers/promises";
  export async function fetch(request) {
    if (request.url.endsWith("/slow")) await sleep(200);
    return new Response(process.env.SKEIN_REPLICA);
  }`;

test("replicas follow the load up, down, to zero and back, and no call fails", async () => {
  const env = () => ({ SKEIN_SCALING_TIMES: times });
  await using cluster = await ProcessCluster.start({ workers: 1, masters: 2, env });
  const gateway = cluster.spawn([
    "gateway",
    "--url",
    cluster.urls.join(","),
    "--data",
    cluster.dir,
    "--port",
    "0",
  ]);
  await using _ = { [Symbol.asyncDispose]: () => endProcess(gateway, "SIGKILL") };
  const file = join(cluster.dir, "web.mjs");
  writeFileSync(file, web);
  const served = await run(
    cluster,
    "serve",
    file,
    "--replicas",
    "0..3",
    // One caller must need under two thirds of a replica, or a service that shrinks to two stays there.
    // That margin is deliberate: one replica would be near its target load, and the service would soon grow again.
    "--concurrency",
    "3",
    "--drain",
    "2s",
  );
  expect(served.child.exitCode, served.stderr).toBe(0);
  await using skein = await cluster.connect();
  const replicas = async () => {
    const {
      replicas: { wanted },
      replicaList,
    } = await skein.client.service("web");
    return `${wanted}: ${replicaList.map(({ state }) => state).join(" ")}`;
  };
  const call = async (path: string) => {
    const response = await skein.fetch("web", path);
    const text = await response.text();
    expect(response.status, text).toBe(200);
    return text;
  };
  /** Keeps calling from several loops until the service has these replicas. */
  const callUntil = async (loops: number, path: string, wanted: string) => {
    const over = new AbortController();
    const callers = Array.from({ length: loops }, async () => {
      while (!over.signal.aborted) await call(path);
    });
    const reached = expect.poll(replicas).toBe(wanted);
    await Promise.all([...callers, Promise.resolve(reached).finally(() => over.abort())]);
  };

  await expect.poll(replicas).toBe("0: ");
  await callUntil(12, "/slow", "3: ready ready ready");
  await callUntil(1, "/slow", "1: ready");
  await expect.poll(replicas).toBe("0: ");
  expect(await call("/")).toBe("0");

  const leader = await cluster.leader();
  await leader.kill();
  await callUntil(12, "/slow", "3: ready ready ready");
  await expect.poll(replicas).toBe("0: ");

  // The command line knows only the first master.
  await leader.restart();
  // One caller is far below this concurrency, so only the cores can ask for a second replica.
  const byCores = ["--replicas", "1..2", "--concurrency", "100", "--needs", "cpu=0.002"];
  expect((await run(cluster, "service", "set", "web", ...byCores)).child.exitCode).toBe(0);
  await callUntil(1, "/", "2: ready ready");
  const { items } = await skein.client.eventList();
  expect(JSON.stringify(items)).toMatch(
    /from 1 to 2 replicas: its replicas are using [\d.]+ cores/,
  );
  expect(JSON.stringify(items)).toContain("scaled from 0 to 1 replica: it received a call");
});
