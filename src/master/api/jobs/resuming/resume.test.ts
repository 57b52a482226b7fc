// What the leader does with the submit of a resumed map. The tests play the CLI and the worker.

import { hash } from "node:crypto";
import { afterEach, beforeEach, expect, test } from "vitest";
import { resumeLabel } from "../../../../protocol/compute/resume.ts";
import { savedVariablesName } from "../../../../protocol/compute/saved-variables.ts";
import { fileTag } from "../../../../protocol/data/values.ts";
import { limits } from "../../../../protocol/limits.ts";
import {
  commandsLabel,
  computeLabel,
  endReasons,
  prepareLabel,
} from "../../../../protocol/model.ts";
import { wrapLine } from "../../../../text/shell/strict-bash.ts";
import { ApiWorld } from "../../api-world.fixture.ts";

let world: ApiWorld;
let worker: number;
beforeEach(async () => {
  world = await ApiWorld.open();
  const labels = {
    [commandsLabel.name]: commandsLabel.value,
    [computeLabel.name]: computeLabel.value,
  };
  worker = await world.register("w1", { cpu: 64_000 }, undefined, labels);
});
afterEach(() => world[Symbol.asyncDispose]());

const code = { kind: "command", argv: ["echo", "{}"] };
const map = { task: "echo", code, labels: { [resumeLabel]: "here" } };
const failure = { code: endReasons.exit.code, text: '{"name":"CommandFailed","message":"1"}' };

/** Ends the job's tasks, and returns the inputs that ran. Each result names its job. */
async function work(job: string, failing: (input: unknown, task: number) => boolean = () => false) {
  const ran: unknown[] = [];
  await world.work(worker, job, (task, line) => {
    const input: unknown = JSON.parse(line);
    ran.push(input);
    return failing(input, task) ? failure : { text: JSON.stringify([input, job]) };
  });
  return ran;
}

async function run(inputs: readonly unknown[], failing: readonly unknown[] = [], spec = {}) {
  const job = await world.submit(inputs, {}, { ...map, ...spec });
  await work(job, (input) => failing.includes(input));
  return job;
}

function resume(inputs: readonly unknown[], spec = {}, more = {}): Promise<string> {
  const inputsHash = hashOf(inputs);
  return world.submit(
    inputs,
    { resume: { elapsedMs: 0, inputsHash }, ...more },
    { ...map, ...spec },
  );
}

function hashOf(inputs: readonly unknown[]): string {
  return hash("sha256", inputs.map((input) => `${JSON.stringify(input)}\n`).join(""));
}

/** Submits as a CLI that started `elapsedMs` ago, and has hashed its inputs. */
async function ask(inputs: readonly unknown[], elapsedMs = 0) {
  const body = { spec: map, inputs, resume: { elapsedMs, inputsHash: hashOf(inputs) } };
  return (await world.post("/v1/jobs", body)).json;
}

async function resultsOf(job: string): Promise<unknown[]> {
  const { text } = await world.get(`/v1/jobs/${job}/results`);
  return text
    .trimEnd()
    .split("\n")
    .map((line): unknown => JSON.parse(line));
}

test("reordered, added and removed inputs get the results of equal ones, and only the rest run", async () => {
  const first = await run(["a", "b", "c", "d"], ["b"]);
  const second = await resume(["e", "c", "b", "a"]);
  expect(await work(second)).toEqual(["e", "b"]);
  expect(await resultsOf(second)).toEqual([
    ["e", second],
    ["c", first],
    ["b", second],
    ["a", first],
  ]);
  const { json } = await world.get(`/v1/jobs/${second}`);
  expect(json).toMatchObject({ state: "succeeded", resumes: first, attempts: 2 });
  expect(json["labels"]).toEqual({});
});

test("each success counts for one of several equal inputs, through a chain of resumes", async () => {
  const first = await world.submit(["a", "a", "a"], {}, map);
  await work(first, (_, task) => task !== 1);
  const second = await resume(["a", "a", "a"]);
  expect(await work(second, (_, task) => task === 2)).toHaveLength(2);
  const third = await resume(["a", "a", "a"]);
  expect(await work(third)).toHaveLength(1);
  expect(await resultsOf(third)).toEqual([first, second, third].map((job) => ["a", job]));
});

test("a skipped input names the task that ran it, even after the job in between is deleted", async () => {
  const first = await run(["a", "b"], ["a"]);
  const second = await resume(["b", "a"]);
  await work(second, () => true);
  const third = await resume(["a", "c", "b"]);
  await world.call("DELETE", `/v1/jobs/${second}`);
  const { json } = await world.get(`/v1/jobs/${third}/tasks/2`);
  expect(json["reusedFrom"]).toEqual({ job: first, task: 1 });
  const { json: page } = await world.get(`/v1/jobs/${third}/tasks?from=2`);
  expect(page["items"]).toMatchObject([{ task: 2, worker: "w1" }]);
});

test("skipped inputs do not count as runs, so they do not make the rest look short", async () => {
  await run(["a", "b", "c"], ["c"]);
  const job = await resume(["a", "b", "c"]);
  const measured = world.master.loop.peek(({ jobs, jobNumbers }) => {
    const found = jobs.get(jobNumbers.get(job) ?? 0);
    return [found?.runCount, found?.runMicros];
  });
  expect(measured).toEqual([0, 0]);
});

test("with the cache, skipped inputs count as reused, and not as computed", async () => {
  const spec = { cache: { ageMs: 60_000 } };
  await run(["a", "b", "c"], ["c"], spec);
  const job = await resume(["c", "b", "a"], spec);
  await work(job);
  const { json } = await world.get(`/v1/jobs/${job}`);
  expect(json["cache"]).toEqual({ reused: 2, computed: 1, unstored: 0 });
});

test("rows match by the cells that the command uses", async () => {
  const spec = { code: { ...code, argv: ["echo", "{a}"], fill: "fields" } };
  await run([{ a: 1, note: "x" }], [], spec);
  const second = await resume([{ a: 2 }, { note: "y", a: 1 }], spec);
  expect(await work(second)).toEqual([{ a: 2 }]);
});

test.each([
  ["directory", { labels: { [resumeLabel]: "elsewhere" } }],
  ["argument", { code: { ...code, argv: ["echo", "-n", "{}"] } }],
  ["PATH", { code: { ...code, env: { PATH: "/opt/v2/bin" } } }],
  ["variable", { code: { ...code, env: { PASSWORD: "other" } } }],
])("a job with another %s is not resumed", async (_, spec) => {
  await run(["a", "b"], ["b"]);
  expect(await work(await resume(["a", "b"], spec))).toEqual(["a", "b"]);
});

test("on a shared disk, another PATH resumes a job, but another conda environment does not", async () => {
  const here = (env: object) => ({ code: { ...code, cwd: "/shared/ana", env } });
  const first = await world.submit(["a", "b"], {}, { ...map, ...here({ PATH: "/bin" }) });
  const newShell = here({ PATH: "/run/shell-2:/bin" });
  expect(await resume(["a", "b"], newShell)).toBe(first);
  await work(first, (input) => input === "b");
  expect(await work(await resume(["b", "a"], newShell))).toEqual(["b"]);
  const other = here({ PATH: "/bin", CONDA_PREFIX: "/envs/other" });
  expect(await work(await resume(["a", "b"], other))).toEqual(["a", "b"]);
});

test("an environment is the same if only Skein's scripts for it differ", async () => {
  const labels = {
    [commandsLabel.name]: commandsLabel.value,
    [prepareLabel.name]: prepareLabel.value,
  };
  worker = await world.register("w2", { cpu: 64_000 }, undefined, labels);
  const spec = (script: string, argument: string, own: readonly string[], revision = "1") => {
    const conda = { name: "conda", files: [], prepare: ["sh", "-c", script, "conda", argument] };
    return {
      environment: { layers: [conda, { name: "prepare", files: [], prepare: own }], revision },
    };
  };
  await run(["a", "b"], ["b"], spec("old", "jq", ["sh", "-ec", "make"]));
  expect(await work(await resume(["a", "b"], spec("new", "jq", wrapLine("make"))))).toEqual(["b"]);
  for (const other of [
    spec("new", "yq", wrapLine("make")),
    spec("new", "jq", wrapLine("make all")),
    spec("new", "jq", wrapLine("make"), "2"),
  ])
    expect(await work(await resume(["a", "b"], other))).toEqual(["a", "b"]);
});

test("a line and its paths from 0.11.0 are resumed, although their spelling differs", async () => {
  const line = (argv: string[], env: object) => ({ code: { ...code, argv, cwd: "/ana", env } });
  const before = ["bash", "-c", '_1=$1; set --; cat "$_1"', "bash", "{}"];
  await run(["/ana/a", "/ana/b"], ["/ana/b"], line(before, { VIRTUAL_ENV: "/venv" }));
  const now = line(wrapLine('cat "$_1"', { known: [""] }), { [savedVariablesName]: "ref" });
  const job = await resume(["a", "b"], now);
  expect((await world.get(`/v1/jobs/${job}`)).json["counts"]).toMatchObject({ succeeded: 1 });
});

test("the processes of a cancelled job may write until their grace period is over", async () => {
  const job = await world.submit(["a"], {}, map);
  await world.post(`/v1/jobs/${job}/cancel`, {});
  await world.pass(1_000);
  const ended = Date.parse(String((await world.get(`/v1/jobs/${job}`)).json["ended"]));
  const { json } = await world.post("/v1/jobs:earlier", { spec: map });
  expect(json["job"]).toMatchObject({ id: job, quietAt: ended + limits.killGraceMs + 5_000 });
});

test("a manual retry adds its successes, and a deleted job has none", async () => {
  const first = await run(["a", "b", "c"], ["b", "c"]);
  const retry = String((await world.post(`/v1/jobs/${first}/retry`, {})).json["id"]);
  await work(retry, (input) => input === "c");
  const second = await resume(["a", "b", "c"]);
  expect(await work(second, () => true)).toEqual(["c"]);
  for (const job of [first, second]) await world.call("DELETE", `/v1/jobs/${job}`);
  expect(await work(await resume(["a", "b", "c"]))).toEqual(["a", "b", "c"]);
});

test("a run without --resume discards the earlier successes of its inputs, and all if it was cut off", async () => {
  await run(["a", "b", "c"]);
  await run(["a", "b"], ["b"]);
  expect(await work(await resume(["a", "b", "c"]))).toEqual(["b"]);
  const cut = await world.submit(["a"], { open: true }, map);
  await work(cut);
  await world.post(`/v1/jobs/${cut}/cancel`, {});
  expect(await work(await resume(["a", "b", "c"]))).toEqual(["b", "c"]);
});

test("a resumed job in parts starts when it is closed, and loses nothing if it is cut off", async () => {
  await run(["a", "b"], ["b"]);
  const cut = await resume(["a", "b"], {}, { open: true });
  await world.post(`/v1/jobs/${cut}/cancel`, {});
  await world.post(`/v1/jobs/${cut}/close`, { parts: 1 });
  const job = await resume(["b"], {}, { open: true });
  await world.call("PUT", `/v1/jobs/${job}/parts/1`, {
    body: '"a"\n',
    type: "application/x-ndjson",
  });
  expect(world.assigned(worker, job)).toEqual([]);
  const { json } = await world.post(`/v1/jobs/${job}/close`, { parts: 2 });
  expect(json["counts"]).toMatchObject({ succeeded: 1 });
  expect(await work(job)).toEqual(["b"]);
});

test("simultaneous resumes create one job, which the others share once they have sent a hash", async () => {
  await run(["a", "b"], ["b"]);
  const body = { spec: map, inputs: ["a", "b"], resume: { elapsedMs: 0 } };
  const answers = await Promise.all([1, 2, 3].map(() => world.post("/v1/jobs", body)));
  const jobs = new Set(answers.map(({ json }) => String(json["id"])));
  expect(jobs.size).toBe(1);
  const others = answers.filter(({ json }) => json["skipped"] === true);
  expect(others.map(({ json }) => json["hasSameInputs"])).toEqual([undefined, undefined]);
  const [job = ""] = jobs;
  const shared = { id: job, skipped: true, hasSameInputs: true };
  expect(await ask(["a", "b"])).toMatchObject(shared);
  await work(job);
  expect(await ask(["a", "b"])).toMatchObject(shared);
  expect(await ask(["b"])).toMatchObject({ state: "succeeded", resumes: job });
});

test.each(["continue", "stop"])(
  "a failed job is shared only with a resume that had started before its end (onFailure: %s)",
  async (onFailure) => {
    const job = await run(["a", "b"], ["b"], { onFailure });
    await world.pass(1_000);
    expect(await ask(["a", "b"], 1_500)).toMatchObject({ id: job, hasSameInputs: true });
    expect(await ask(["a", "b"], 500)).toMatchObject({ resumes: job });
  },
);

test("even the first resume of a command starts no task before it has all inputs", async () => {
  const job = await resume(["a"], {}, { open: true });
  expect(await work(job)).toEqual([]);
  await world.post(`/v1/jobs/${job}/close`, {});
  expect(await work(job)).toEqual(["a"]);
});

test("a cancelled job is never shared", async () => {
  const job = await world.submit(["a"], {}, { ...map, delayMs: 60_000 });
  await world.post(`/v1/jobs/${job}/cancel`, {});
  await world.pass(1_000);
  expect(await ask(["a"], 5_000)).toMatchObject({ resumes: job });
});

test("of several unfinished jobs, a resume gets the one with its inputs, or else one that is open", async () => {
  const same = await world.submit(["a"], {}, map);
  const open = await world.submit(["b"], { open: true }, map);
  const newest = await world.submit(["c"], {}, map);
  expect(await ask(["a"])).toMatchObject({ id: same, hasSameInputs: true });
  const { id, hasSameInputs } = await ask(["b"]);
  expect([id, hasSameInputs]).toEqual([open, undefined]);
  await world.post(`/v1/jobs/${open}/close`, {});
  expect(await ask(["d"])).toMatchObject({ id: newest, hasSameInputs: false });
});

test("a new leader completes a copy that the old one began", async () => {
  const inputs = Array.from({ length: 1_500 }, (_, i) => i);
  const first = await world.submit(inputs, {}, map);
  await world.work(worker, first, (task) =>
    task === 7 ? failure : { text: `"${"x".repeat(200)}"` },
  );
  const results = world.archive.results.bind(world.archive);
  const stopped = new Promise<void>((resolve) => {
    world.archive.results = (job, query) =>
      query.from === 0 ? results(job, query) : new Promise(() => resolve());
  });
  const submitted = resume(inputs.toReversed());
  await stopped;
  await world.pass(5_000);
  const job = await submitted;
  const { json: halfway } = await world.get(`/v1/jobs/${job}`);
  expect(halfway).toMatchObject({ open: true, attempts: 0 });
  expect(halfway["counts"]).not.toMatchObject({ succeeded: 0 });
  world.archive.results = results;
  await world.restartApi();
  const { json } = await world.post(`/v1/jobs/${job}/close`, {});
  expect(json).toMatchObject({ open: false, counts: { succeeded: 1_499 } });
  const { json: failed } = await world.get(`/v1/jobs/${job}/tasks/${inputs.length - 1 - 7}`);
  expect(failed["state"]).toBe("ready");
});

test("a resent submit gets its own job", async () => {
  await run(["a", "b"], ["b"]);
  const body = { spec: map, inputs: ["a", "b"], resume: { elapsedMs: 0 } };
  const send = () => world.post("/v1/jobs", body, { headers: { "idempotency-key": "k" } });
  const [{ json: first }, { json: again }] = [await send(), await send()];
  expect([again["id"], again["skipped"]]).toEqual([first["id"], undefined]);
});

test("an input whose output file is gone runs again", async () => {
  const first = await world.submit(["a", "b"], {}, map);
  const file = fileTag({ hash: "a".repeat(64), size: 1, encoding: "bytes", name: "f" });
  await world.work(worker, first, (task) => ({ text: JSON.stringify(task === 0 ? file : 1) }));
  expect(await work(await resume(["b", "a"]))).toEqual(["a"]);
});

test("a list shows how long an open job's client has been silent, and does not reset that", async () => {
  await world.submit(["a"], { open: true }, map);
  const path = `/v1/jobs?filter=label.${resumeLabel}%3Dhere`;
  await world.pass(limits.resumeSilenceMs / 10);
  await world.get(path);
  expect((await world.get(path)).json["items"]).toMatchObject([
    { silentMs: limits.resumeSilenceMs / 10 },
  ]);
});
