// A real application with a hosted worker: what the worker leaves alone in it, and what a kill -9 loses.

import { execFile, fork, type ChildProcess } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { promisify } from "node:util";
import { expect, onTestFinished, test } from "vitest";
import { createProducer } from "../../../src/producer/node.ts";
import { parseToken } from "../../../src/protocol/access/token.ts";
import { ProcessCluster } from "../process-cluster.ts";
import { endProcess, isAlive, processesIn, tryKill, until } from "../tools.ts";
import { Stage } from "./stage.ts";

function shop(env: Record<string, string> = {}) {
  const dir = mkdtempSync(join(tmpdir(), "skein-shop-"));
  const trail = join(dir, "trail");
  const started: ChildProcess[] = [];
  const data = `${trail}.data`;
  writeFileSync(trail, "");
  onTestFinished(async () => {
    for (const child of started) await endProcess(child, "SIGKILL");
    await killMaster();
    rmSync(dir, { recursive: true, force: true });
  });
  const killMaster = async () => {
    const pids = processesIn(data);
    for (const pid of pids) tryKill(pid);
    await until(() => !pids.some((pid) => isAlive(pid)));
  };
  const count = (line: string) =>
    readFileSync(trail, "utf8")
      .split("\n")
      .filter((one) => one === line).length;
  return {
    trail,
    killMaster,
    count,
    reaches: (line: string, times = 1) => expect.poll(() => count(line)).toBe(times),
    open: (gate: string) => writeFileSync(`${trail}.${gate}`, ""),
    start(...args: string[]): ChildProcess {
      const own = {
        PATH: process.env["PATH"],
        TRAIL: trail,
        ...(env["SKEIN_URL"] ? env : { VITEST: "1" }),
      };
      const child = fork(join(import.meta.dirname, "shop.mjs"), args, {
        env: own,
        execArgv: [],
        silent: true,
      });
      started.push(child);
      return child;
    },
  };
}

test("the worker leaves the application's output, signals, handlers, files and globals alone, ignores its fake timers, and lets it exit", async () => {
  await using stage = await Stage.start();
  const { token } = await stage.newApp("shop");
  // With this variable, a slot's own process would register a tracer.
  const app = shop({ SKEIN_URL: stage.url, SKEIN_TOKEN: token, OTEL_TRACES_EXPORTER: "otlp" });
  const child = app.start("inspect");
  const [stdout, stderr, [code]] = await Promise.all([
    text(child.stdout as never),
    text(child.stderr as never),
    once(child, "exit"),
  ]);
  expect({ stdout, stderr, code }).toEqual({ stdout: "", stderr: "", code: 0 });
  expect(JSON.parse(readFileSync(`${app.trail}.report`, "utf8"))).toEqual({
    // The enqueue of a handler that then blocks beyond the call's timeout succeeds, in the first attempt.
    results: [100_000, "task_failed", "task_failed", [true, 1]],
    changed: [],
    kept: Array(3).fill("the application's"),
  });
  expect(readFileSync(app.trail, "utf8")).toMatch(/^problem: .* hangs is still running after/m);
});

test("with `data`, no finished step runs again and no job is lost when the app, the master or both are killed", async () => {
  const app = shop();
  const start = async (times: number) => {
    const child = app.start();
    await app.reaches("started", times);
    return child;
  };
  let child = await start(1);
  child.send({ task: "order", id: "order" });
  await app.reaches("ship begins");
  await endProcess(child, "SIGKILL");
  child = await start(2);
  await app.reaches("ship begins", 2);

  // The step finishes while there is no master, and the worker starts the next one.
  await app.killMaster();
  app.open("ship");
  child.send({ task: "order", id: "order" });
  await app.reaches("order returned 0");
  expect([app.count("charge"), app.count("ship begins")]).toEqual([1, 2]);

  // A success that no master has recorded is lost with the application.
  child.send({ task: "plain", id: "mail" });
  await Promise.all([app.reaches("mail begins"), app.reaches("mail enqueued")]);
  for (const pid of processesIn(`${app.trail}.data`)) process.kill(pid, "SIGSTOP");
  app.open("mail");
  await app.reaches("mail succeeded");
  await endProcess(child, "SIGKILL");
  await app.killMaster();
  await start(3);
  await app.reaches("mail succeeded", 2);
});

test("a worker that was frozen while its order arrived runs no step of a job that has moved on", async () => {
  await using stage = await Stage.start({ journalUrl: "memory:", lostAfterMs: 3_500 });
  const { url, token } = await stage.newApp("shop");
  const app = shop({ SKEIN_URL: url, SKEIN_TOKEN: token });
  const frozen = app.start();
  app.open("ship");
  await app.reaches("started");
  // After one flow, the worker has loaded all that a step needs.
  frozen.send({ task: "order", id: "first" });
  await app.reaches("first returned 0");

  frozen.kill("SIGSTOP");
  const jobs = createProducer({ url, token });
  await jobs.enqueue("order", null, { id: "late" });
  const late = jobs.job("order", "late");
  await expect.poll(() => late.view()).toMatchObject({ phase: "running" });
  const other = app.start();
  await late.result();
  await endProcess(other, "SIGKILL");

  frozen.kill("SIGCONT");
  frozen.send({ task: "plain", id: "ship" });
  await app.reaches("ship succeeded");
  expect(app.count("charge")).toBe(2);
});

test("with TLS and a pinned token, jobs and enqueues continue through a failover", async () => {
  const masterArgs = ["--listen", "127.0.0.1"];
  await using cluster = await ProcessCluster.start({ workers: 0, masters: 2, masterArgs });
  await using skein = await cluster.connect();
  const { url, token } = await skein.client.createToken({ name: "shop", role: "app" });
  expect([url, parseToken(token)?.pin]).toEqual([
    expect.stringMatching(/^https:.*,https:/),
    expect.any(String),
  ]);
  const app = shop({ SKEIN_URL: url, SKEIN_TOKEN: token });
  const child = app.start();
  await app.reaches("started");
  child.send({ task: "order", id: "order" });
  await Promise.all([app.reaches("ship begins"), app.reaches("order enqueued")]);

  await (await cluster.leader()).kill();
  app.open("ship");
  child.send({ task: "careless", id: "large" });
  await app.reaches("order returned 0");
  await app.reaches(`large returned ${"y".repeat(100_000)}`);
  expect([app.count("charge"), app.count("ship begins")]).toEqual([1, 1]);
});

test("an attempt continues the trace of its enqueue in the application's provider, and no other", async () => {
  await using stage = await Stage.start();
  const { url, token } = await stage.newApp("shop");
  const env = { SKEIN_URL: url, SKEIN_TOKEN: token };
  const { stdout } = await promisify(execFile)(
    process.execPath,
    [join(import.meta.dirname, "traced.mjs")],
    { env },
  );
  expect(JSON.parse(stdout)).toEqual({
    traced: ["skein.attempt", "request"],
    untraced: ["skein.attempt"],
  });
});
