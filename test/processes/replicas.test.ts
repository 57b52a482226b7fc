// Replicas on real workers, with a real master. The tests call them at their ports, without a gateway.

import { execFileSync } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, writeFileSync } from "node:fs";
import { getPriority } from "node:os";
import { join } from "node:path";
import type { Skein } from "skein";
import { expect, test } from "vitest";
import { isAlive } from "../../src/worker/slots/slot-trial.fixture.ts";
import { ProcessCluster, until } from "./process-cluster.ts";

const server = `
  const { readFileSync } = require("fs");
  require("http").createServer(async (request, response) => {
    if (request.url === "/flood") {
      const block = Buffer.alloc(2 ** 20, "x".repeat(1023) + "\\n");
      for (let i = 0; i < 300; i++) process.stdout.write(block);
      console.log("the last line");
    }
    response.end(JSON.stringify({ pid: process.pid, secret: process.env.SECRET, file: readFileSync("file", "utf8") }));
  }).listen(process.env.PORT, "127.0.0.1", () => console.log("port", process.env.PORT));`;

async function deploy(cluster: ProcessCluster): Promise<void> {
  const app = join(cluster.dir, "app");
  mkdirSync(app);
  writeFileSync(join(app, "server.cjs"), server);
  writeFileSync(join(app, "file"), "from the folder");
  writeFileSync(join(app, "start"), `"${process.execPath}" server.cjs; true`);
  const flags = ["--name", "web", "--detach", "--dir", app, "--env", "SECRET=s3"];
  const child = cluster.spawn([
    "serve",
    "--url",
    cluster.url,
    "--data",
    cluster.dir,
    ...flags,
    "--",
    "sh",
    "start",
  ]);
  expect(await once(child, "exit"), cluster.stderr).toEqual([0, null]);
}

/** Waits until this attempt of the replica is ready. */
async function ready({ client }: Skein, attempt: number) {
  const isReady = async () =>
    (await client.service("web")).replicaList.some(
      (one) => one.state === "ready" && one.attempt === attempt,
    );
  await until(isReady);
  const job = (await client.service("web")).versions[0]?.job ?? "";
  let port = "";
  for await (const { bytes } of client.logs(job, 0, { attempt, follow: true })) {
    port = /port (\d+)/.exec(Buffer.from(bytes).toString())?.[1] ?? "";
    if (port !== "") break;
  }
  const call = async (path = "/") =>
    (await (await fetch(`http://127.0.0.1:${port}${path}`)).json()) as { pid: number };
  return { job, port, call };
}

test("a replica has its files and secrets, comes back on another port, and dies with its worker", async () => {
  await using cluster = await ProcessCluster.start({ workers: 1 });
  await using skein = await cluster.connect();
  await deploy(cluster);
  const first = await ready(skein, 1);
  const answer = await first.call();
  expect(answer).toMatchObject({ secret: "s3", file: "from the folder" });
  process.kill(answer.pid, "SIGKILL");
  const second = await ready(skein, 2);
  expect(second.port).not.toBe(first.port);
  const { pid } = await second.call();
  await cluster.killMaster();
  await cluster.startMaster();
  await cluster.workersActive(1);
  expect(await second.call()).toMatchObject({ pid });
  await cluster.killWorker("w1");
  await until(() => !isAlive(pid));
});

test("a worker that has no leader stops its replicas and exits on a signal", async () => {
  await using cluster = await ProcessCluster.start({ workers: 1 });
  await using skein = await cluster.connect();
  await deploy(cluster);
  const { pid } = await (await ready(skein, 1)).call();
  await cluster.killMaster();
  cluster.worker("w1").kill("SIGINT");
  await once(cluster.worker("w1"), "exit");
  expect(isAlive(pid)).toBe(false);
});

test("tasks run at a low priority from the first replica on, also those that run already", async () => {
  await using cluster = await ProcessCluster.start({ workers: 1, cpus: 2 });
  await using skein = await cluster.connect();
  const task = async () => {
    const code = { kind: "command" as const, argv: ["sh", "-c", "echo $$; exec sleep 600"] };
    const { id } = await skein.client.submit({ spec: { task: "sleep", code }, inputs: [1] });
    await until(async () => (await skein.client.task(id, 0)).state === "running");
    for await (const { bytes } of skein.client.logs(id, 0, { follow: true }))
      return Number(Buffer.from(bytes).toString());
    throw new Error("the task printed nothing");
  };
  const own = getPriority();
  const before = await task();
  expect(getPriority(before)).toBe(own);
  await deploy(cluster);
  const { pid } = await (await ready(skein, 1)).call();
  const low = Math.max(own, 10);
  expect([before, await task(), pid].map((one) => getPriority(one))).toEqual([low, low, own]);
});

test("a worker that keeps no blobs opens its port for its replicas", async () => {
  await using cluster = await ProcessCluster.start({ workers: 1, workerArgs: ["--data-max", "0"] });
  await using skein = await cluster.connect();
  await deploy(cluster);
  await ready(skein, 1);
  const heartbeat = {
    incarnation: "a",
    n: 1,
    journalId: null,
    have: 0,
    port: 1,
    network: "",
    calls: {},
    services: {},
  };
  await until(async () => {
    const { table } = await skein.client.gatewayBeat("g", {
      ...heartbeat,
      n: ++heartbeat.n,
      listens: "loopback",
      state: "serving",
    });
    return /^http:\/\/127\.0\.0\.1:\d+$/.test(table?.workers[0]?.via ?? "");
  });
});

test("a replica that prints without end leaves the disks small, and its log can be followed", async () => {
  await using cluster = await ProcessCluster.start({ workers: 1 });
  await using skein = await cluster.connect();
  await deploy(cluster);
  const { job, call } = await ready(skein, 1);
  /** Returns what the log says about missing output, up to its last line. */
  const follow = async () => {
    let notes = "";
    for await (const { bytes, missing } of skein.client.logs(job, 0, {
      attempt: 1,
      follow: true,
    })) {
      if (missing) notes += Buffer.from(bytes).toString();
      else if (Buffer.from(bytes).includes("the last line")) return notes;
    }
    throw new Error("the log has ended");
  };
  await Promise.all([follow(), call("/flood")]);
  expect(await follow()).toContain("earlier output was dropped");
  // One request searches for a limited time, so on a busy machine the line is on a later page.
  let cursor: string | undefined;
  await until(async () => {
    const query = { grep: "the last line", ...(cursor && { cursor }) };
    const page = await skein.client.jobLogs(job, query);
    cursor = page.cursor;
    return page.items.length > 0;
  });
  const mibOf = (path: string) =>
    Number.parseInt(execFileSync("du", ["-sm", path], { encoding: "utf8" }));
  expect(mibOf(join(cluster.workerDir("w1"), "logs"))).toBeLessThan(100);
  expect(mibOf(join(cluster.dir, "masters"))).toBeLessThan(120);
});
