// What the CLI shows of a job's output and inputs, against the real API.

import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parse } from "csv-parse/sync";
import { afterEach, beforeEach, expect, test } from "vitest";
import { run } from "../src/cli/fakes.fixture.ts";
import { ApiWorld } from "../src/master/api/api-world.fixture.ts";
import { holder } from "../src/master/api/tokens/holders.fixture.ts";
import { endReasons } from "../src/protocol/model.ts";

let world: ApiWorld;
let worker: number;
let token: string;
let folder: string;
beforeEach(async () => {
  world = await ApiWorld.open();
  worker = await world.register("w1", { cpu: 64_000 });
  token = (await holder(world, "admin", "ana")).text;
  folder = mkdtempSync(join(tmpdir(), "skein-output-"));
});
afterEach(async () => {
  await world[Symbol.asyncDispose]();
  rmSync(folder, { recursive: true });
});

const skein = (line: string) =>
  run(line, { env: { SKEIN_URL: `http://127.0.0.1:${world.port}`, SKEIN_TOKEN: token } });

function printed(stdout: string, more: object = {}) {
  const value = Buffer.from(JSON.stringify({ exitCode: 0, stdout, outputs: {}, ...more }));
  return { value, logBytes: Buffer.byteLength(stdout), micros: 1_500_000 };
}

const exit3 = {
  code: endReasons.exit.code,
  logBytes: 0,
  value: Buffer.from('{"name":"CommandFailed","message":"exit code 3","exitCode":3}'),
};

test("the output of an unfinished job stops at the first unfinished task, and does not pass for all of it", async () => {
  const job = await world.submit(["a", "b", "c"]);
  await world.report(worker, job, [
    { task: 0, ...printed("A\n") },
    { task: 2, ...printed("C\n") },
  ]);
  const part = await skein(`output ${job}`);
  expect(part).toMatchObject({ code: 6, stdout: "A\n" });
  expect(part.stderr).toContain("first 1 of 3 tasks");
  const following = skein(`output ${job} -f --tag`);
  await world.report(worker, job, [{ task: 1, ...printed("B\nB") }]);
  expect(await following).toEqual({ code: 0, stdout: "a\tA\nb\tB\nb\tBc\tC\n", stderr: "" });
});

test("a failed task is known by its input, also after its job has left the state", async () => {
  const job = await world.submit(["in/a.bam", { rate: 0.1, name: "x\u001b[2J" }]);
  await world.work(worker, job, (task) => (task === 0 ? printed("ok\n") : exit3));
  world.retire(job);
  const label = "rate=0.1 name=x\\u001b[2J";
  const output = await skein(`output ${job}`);
  expect(output).toMatchObject({ code: 1, stdout: "ok\n" });
  expect(output.stderr).toContain(`exit code 3\n  input: ${label}\n`);
  expect((await skein(`task list ${job} --state failed`)).stdout).toContain(label);
  expect((await skein(`why ${job}`)).stdout).toContain(`input: ${label}`);
  expect((await world.get(`/v1/jobs/${job}/errors`)).json).toMatchObject({
    groups: [{ first: { task: 1, inputLabel: label } }],
  });
});

async function retried(job: string): Promise<string> {
  const { stderr } = await skein(`job retry ${job}`);
  const [, retry = ""] = /skein output (\w+) -f/.exec(stderr) ?? [];
  return JSON.parse((await skein(`job get ${retry} --json`)).stdout).id;
}

test("the output of a retry includes the earlier successes, in the order of the original inputs", async () => {
  const job = await world.submit(["a", "b", "c", "d"]);
  await world.work(worker, job, (task) => (task % 2 === 0 ? printed(`first ${task}\n`) : exit3));
  const retry = await retried(job);
  await world.report(worker, retry, [{ task: 0, ...printed("second\n") }]);
  const stdout = "a\tfirst 0\nb\tsecond\nc\tfirst 2\n";
  const part = await skein(`output ${retry} --tag`);
  expect(part).toMatchObject({ code: 6, stdout });
  expect(part.stderr).toMatch(/^This is the output of the first 3 of 4 tasks/);
  await world.report(worker, retry, [{ task: 1, ...exit3 }]);
  const failed = await skein(`output ${retry} --tag`);
  expect(failed).toMatchObject({ code: 1, stdout });
  expect(failed.stderr).toContain(`${retry.slice(0, 8)}/1 failed: exit code 3\n  input: d\n`);
  const last = await retried(retry);
  await world.work(worker, last, () => printed("third\n"));
  const all = { code: 0, stdout: `${stdout}d\tthird\n`, stderr: "" };
  expect(await skein(`output ${last} --tag`)).toEqual(all);
});

test("output suggests --send for a local file that a failed command has lacked", async () => {
  const code = { kind: "command", argv: ["wc", "{}"], env: {} };
  const job = await world.submit(["LICENSE"], {}, { code });
  await world.work(worker, job, () => exit3);
  expect((await skein(`output ${job}`)).stderr).toMatch(/without your LICENSE[^]*--send/);
});

test("a missing program gives 127, unless a module defines the command", async () => {
  const job = await world.submit(["a"]);
  const value = Buffer.from('{"name":"CommandFailed","message":"exit code 127","exitCode":127}');
  await world.work(worker, job, () => ({ ...exit3, value }));
  expect((await skein(`output ${job}`)).code).toBe(127);
  expect((await skein(`output ${job} --results`)).code).toBe(1);
});

test("every failure in a list has its input, however far apart they are", async () => {
  const job = await world.submit(Array.from({ length: 1_400 }, (_, i) => `line ${i}`));
  await world.work(worker, job, (task) => (task % 20 === 0 ? exit3 : printed("")));
  const { stdout } = await skein(`task list ${job} --state failed --limit 100`);
  expect(stdout.match(/line \d+/g)).toHaveLength(70);
});

test.each([
  ["log.tsv", "\t"],
  ["log.csv", ","],
])("the job log %s has one line per task, and no formula", async (name, delimiter) => {
  const long = "x".repeat(300);
  const inputs = ["=1+1", " @SUM(A1)", "-5", "+a", "a\tb\nc", '"=2"', "a;=3,=4", long];
  const job = await world.submit(inputs);
  await world.work(worker, job, (task) => (task === 1 ? exit3 : printed("")));
  await skein(`output ${job} --joblog ${join(folder, name)}`);
  const text = readFileSync(join(folder, name), "utf8");
  const rows: Record<string, string>[] = parse(text, { delimiter, columns: true });
  expect(text.split("\n")).toHaveLength(inputs.length + 2);
  expect(text).toContain(`"a;'=3,=4"`);
  // oxfmt-ignore
  expect(rows.map((row) => row["input"])).toEqual([
    "'=1+1", "' @SUM(A1)", "'-5", "'+a", "a\\tb\\nc", `'"=2"`, "a;'=3,=4", long,
  ]);
  const [first = {}, second] = rows;
  expect(first).toMatchObject({ worker: "w1", seconds: "1.500", exit_code: "0" });
  expect(Date.parse(first["ended"] ?? "") - Date.parse(first["started"] ?? "")).toBe(1_500);
  expect(second).toMatchObject({ task: `${job.slice(0, 8)}/1`, state: "failed", exit_code: "3" });
});

test("the job log marks as text the inputs that a spreadsheet would change, and no others", async () => {
  // oxfmt-ignore
  const changed = ["007", "1.10", "1e5", "123456789012", "1/2", "2027-01-02", "5%", "SEPT2", "true"];
  const kept = ["12", "0.5", "in/007.bam", "marker1", "rate=0.10", "e5"];
  const job = await world.submit([...changed, ...kept]);
  await world.work(worker, job, () => printed(""));
  await skein(`output ${job} --joblog ${join(folder, "log.csv")}`);
  const text = readFileSync(join(folder, "log.csv"), "utf8");
  const rows: Record<string, string>[] = parse(text, { columns: true });
  expect(rows.map((row) => row["input"])).toEqual([...changed.map((one) => `'${one}`), ...kept]);
});

test("a result of an earlier release that names discarded files is still read", async () => {
  const job = await world.submit(["a"]);
  await world.report(worker, job, [{ task: 0, ...printed("", { discarded: ["model.npz"] }) }]);
  expect(await skein(`output ${job}`)).toMatchObject({ code: 0, stderr: "" });
});

test("results says that it has only the end of stdout, even if an older worker has not", async () => {
  const job = await world.submit(["a", "b", "c", "d"]);
  const full = "x".repeat(4_096);
  const complete = [printed("a"), printed(full, { stdoutBytes: 4_096 })];
  const results = [...complete, printed(full), printed("\ufffd", { stdoutBytes: 3 })];
  await world.work(worker, job, (task) => results[task] ?? {});
  const { code, stdout, stderr } = await skein(`results ${job}`);
  expect([code, stdout]).toEqual([0, results.map(({ value }) => `${String(value)}\n`).join("")]);
  expect(stderr).toMatch(/stdout of 2 results is incomplete[^]*skein output/);
});
