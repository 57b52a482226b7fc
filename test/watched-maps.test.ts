// What `skein map` says about the job that it watches, against the real API.

import { afterEach, beforeEach, expect, test } from "vitest";
import { fakeIo, run, wordsOf } from "../src/cli/fakes.fixture.ts";
import { type Io, PipeClosed } from "../src/cli/process/io.ts";
import { runCli } from "../src/cli/program.ts";
import { ApiWorld } from "../src/master/api/api-world.fixture.ts";
import { holder, waiting } from "../src/master/api/tokens/holders.fixture.ts";
import { resumeLabel } from "../src/protocol/compute/resume.ts";
import { commandsLabel, endReasons } from "../src/protocol/model.ts";

let world: ApiWorld;
let env: Record<string, string>;
let good: number;
let other: number;
beforeEach(async () => {
  world = await ApiWorld.open();
  const labels = { [commandsLabel.name]: commandsLabel.value };
  good = await world.register("good", { cpu: 3_000 }, undefined, labels);
  other = await world.register("other", { cpu: 3_000 }, undefined, labels);
  const { text } = await holder(world, "admin", "ana");
  env = { SKEIN_URL: `http://127.0.0.1:${world.port}`, SKEIN_TOKEN: text };
});
afterEach(() => world[Symbol.asyncDispose]());

const failure = { code: endReasons.exit.code, text: '{"name":"CommandFailed","message":"1"}' };

/** Maps six lines of stdin, so each worker gets three tasks. */
async function start(more: Partial<Io> = {}) {
  const io = { ...fakeIo({ env, stdin: "1\n2\n3\n4\n5\n6\n" }), ...more };
  const code = runCli(wordsOf("map --input - -- echo {}"), io);
  const firstId = () => world.master.loop.peek(({ jobs }) => jobs.get(1)?.id ?? "");
  await expect.poll(firstId, waiting).not.toBe("");
  const job = firstId();
  const view = async () => (await world.get(`/v1/jobs/${job}`)).json;
  await expect.poll(view, waiting).toMatchObject({ open: false, counts: { assigned: 6 } });
  return { io, code, job, view, said: () => io.text.stderr.replaceAll(/\s+/g, " ") };
}

test("Ctrl-C cancels the job, and says how far it got and how to continue", async () => {
  const { io, code, job, view, said } = await start();
  await world.work(good, job, () => failure);
  await expect.poll(said, waiting).toContain("failed");
  io.interrupt();
  expect(await code).toBe(130);
  expect(await view()).toMatchObject({ counts: { cancelled: 3 } });
  expect(said()).toContain("was cancelled (3 of 6 done)");
  expect(said()).toContain("begin it with `skein map --resume`");
});

test("SIGTERM cancels the job", async () => {
  let terminate = () => {};
  const { code, view } = await start({ onTerminate: (one) => ((terminate = one), () => {}) });
  terminate();
  expect([await code, await view()]).toMatchObject([143, { state: "cancelled" }]);
});

test("a closed stdout cancels the job", async () => {
  const pipe = new AbortController();
  const { code, view } = await start({ signal: pipe.signal });
  pipe.abort(new PipeClosed());
  expect([await code, await view()]).toMatchObject([141, { state: "cancelled" }]);
});

test("Ctrl-C cancels the job that a resume has attached to", async () => {
  const job = (await run("map -d --input 1..2 -- echo {}", { env })).stdout.trim();
  const io = fakeIo({ env });
  const code = runCli(wordsOf("map --resume --input 1..2 -- echo {}"), io);
  await expect.poll(() => io.text.stderr, waiting).toContain("Skipped 0");
  io.interrupt();
  expect(await code).toBe(130);
  expect((await world.get(`/v1/jobs/${job}`)).json).toMatchObject({ state: "cancelled" });
});

test("the summary names a worker on which tasks only failed", async () => {
  const { code, job, said } = await start();
  await world.work(other, job, () => failure);
  await world.work(good, job);
  expect(await code).toBe(1);
  expect(said()).toContain("Tasks succeeded on other workers, but never on other (3 failed).");
  expect((await run(`output ${job}`, { env })).stderr).toContain("skein worker cordon other");
});

test("the summary blames no worker if tasks also failed on the others", async () => {
  const { code, job, said } = await start();
  for (const worker of [other, good]) await world.work(worker, job, () => failure);
  expect(await code).toBe(1);
  expect(said()).not.toContain("worker");
});

test("a list does not show a job as done that was cancelled before it had all inputs", async () => {
  const spec = { task: "echo", code: { kind: "command", argv: ["echo"] }, delayMs: 60_000 };
  const job = await world.submit([1, 2, 3], { open: true }, spec);
  await world.post(`/v1/jobs/${job}/cancel`, {});
  expect((await run("job list", { env })).stdout).toMatch(/cancelled .* 0\/3\+ /);
});

async function detached(flags: string) {
  const { code, stderr } = await run(`map -d ${flags}`, { env });
  expect(code).toBe(0);
  return stderr.replaceAll(/\s+/g, " ");
}

test("-j says when the CPUs allow fewer tasks", async () => {
  expect(await detached("-j 8 --input 1..9 -- a")).toContain("allow only 6 tasks");
  expect(await detached("-j 3 --needs cpu=2 --input 1..9 -- b")).toContain("allow only 2 tasks");
  for (const flags of [
    "-j 6 --input 1..9",
    "-j 8 --input 1..6",
    "-j 8 --needs cpu=0.5 --input 1..9",
  ])
    expect(await detached(`${flags} -- c ${flags}`)).not.toContain("CPUs");
});

test("a map is refused while an unfinished job of the same command has one of its inputs", async () => {
  const job = (await run("map -d --input 1..6 -- echo {}", { env })).stdout.trim();
  for (const inputs of ["1..6", "3..4", "0..1", "1..100000"]) {
    const { code, stderr } = await run(`map -d --input ${inputs} -- echo {}`, { env });
    expect(code).toBe(5);
    expect(stderr.replaceAll(/\s+/g, " ")).toMatch(/--resume.*skein job cancel/);
  }
  expect((await world.get("/v1/jobs")).json["items"]).toHaveLength(1);
  expect(await detached("--input 1..6 -- echo corrected {}")).toContain(
    `skein job cancel ${job.slice(0, 6)}`,
  );
  expect(await detached("--input 1..6 -- other")).not.toContain("earlier job");
  for (const flags of ["--input 7..9", "--input 1..6 --unique u", "--input 1..6 --key k"])
    await detached(`${flags} -- echo {}`);
});

test("a map is stopped before it gets a late input that a running job has", async () => {
  await detached("--input 99999..100000 -- echo {}");
  const { code, stderr } = await run("map -d --input 1..100000 -- echo {}", { env });
  expect(stderr.replaceAll(/\s+/g, " ")).toMatch(/remaining inputs were refused.*--resume/);
  expect(code).toBe(5);
  await expect
    .poll(async () => (await world.get("/v1/jobs")).json["items"], waiting)
    .toMatchObject([{ state: "cancelled", incomplete: true }, { ended: null }]);
});

test("large maps of one command run side by side, unless they share an input", async () => {
  await Promise.all(["1..60000", "60001..120000"].map((one) => detached(`--input ${one} -- e {}`)));
  expect((await run("map -d --input 120000..120001 -- e {}", { env })).code).toBe(5);
});

test("an input is found that an open job has got since the last comparison", async () => {
  const code = { kind: "command", argv: ["echo", "{}"] };
  const spec = { task: "echo", code, labels: { [resumeLabel]: "a" }, delayMs: 60_000 };
  const first = await world.submit([1], { open: true }, spec);
  const second = await world.submit([2], { open: true }, spec);
  const send = async (job: string) =>
    (
      await world.call("PUT", `/v1/jobs/${job}/parts/1`, {
        body: "3\n",
        type: "application/x-ndjson",
      })
    ).status;
  expect([await send(first), await send(first), await send(second)]).toEqual([200, 200, 409]);
});

test("of simultaneous starts of the same map, only one runs", async () => {
  const starts = [1, 2, 3].map(() => run("map -d --input 1..6 -- echo {}", { env }));
  const codes = (await Promise.all(starts)).map(({ code }) => code);
  expect(codes.toSorted((a, b) => a - b)).toEqual([0, 5, 5]);
});

test.each(["", "--resume"])(
  "a rerun %s waits until the cancelled tasks have stopped",
  async (flag) => {
    const first = await start();
    const attempts = [good, other].map(
      (worker) => [worker, world.assigned(worker, first.job)] as const,
    );
    first.io.interrupt();
    await first.code;
    const io = fakeIo({ env });
    const code = runCli(wordsOf(`map -d ${flag} --input 1..6 -- echo {}`), io);
    await expect.poll(() => io.text.stderr, waiting).toContain("Waiting for the tasks of job");
    expect((await world.get("/v1/jobs")).json["items"]).toHaveLength(1);
    const end = { code: endReasons.cancelled.code, value: Buffer.from("{}") };
    for (const [worker, running] of attempts)
      await world.report(
        worker,
        first.job,
        running.map(({ task, attempt }) => ({ task, attempt, ...end })),
      );
    expect(await code).toBe(0);
  },
);
