import { execFile } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { defineCommand, type Skein } from "skein";
import { bundleFile } from "../../../src/sdk/bundling/bundle.ts";
import { installRelease, previousRelease, type Installed } from "../../released/releases.ts";
import { cli, ProcessCluster } from "../process-cluster.ts";
import { runScript } from "../user-shell.ts";
import { forgetful, look, samples, total, useFiles } from "./value-tasks.ts";

let old: Installed;
let cluster: ProcessCluster;
let skein: Skein;

beforeAll(async () => {
  old = installRelease(previousRelease);
  let main = cli;
  cluster = await ProcessCluster.start({ workers: 0, cli: () => main });
  cluster.startWorker("new", ["--label", "age=new"]);
  main = old.cli;
  cluster.startWorker("old", ["--label", "age=old"]);
  await cluster.workersActive(2);
  skein = await cluster.connect();
});

afterAll(async () => {
  await skein?.close();
  await cluster?.[Symbol.asyncDispose]();
  old?.[Symbol.dispose]();
});

const on = (age: string) => ({ needs: { labels: { required: { age } } } });
const cat = defineCommand({ name: "cat", argv: ["cat"], stdin: "input" });

async function node(...args: string[]): Promise<string> {
  const env = { ...process.env, SKEIN_URL: cluster.url, SKEIN_TOKEN: cluster.token };
  return (await promisify(execFile)(process.execPath, args, { env, cwd: old.project })).stdout;
}

describe.each(["new", "old"])("on the %s worker", (age) => {
  test("inputs and results keep their types", async () => {
    const value = [new Set([1n]), NaN, Buffer.from("a"), { $skein: "Set", of: [] }];
    const saw = "[ Set(1) { 1n }, NaN, <Buffer 61>, { '$skein': 'Set', of: [] } ]";
    expect(await skein.run(look, value, on(age))).toStrictEqual({ value, saw });
  });

  test("dates keep their type, also in a result that the next task gets, and are strings for a command", async () => {
    const value = [new Date(0), new Date(0).toJSON(), 2 ** 60];
    const first = await skein.submit(look, value, on(age));
    expect(await skein.run(look, first.output, on(age))).toMatchObject({ value: { value } });
    const { stdout } = await skein.run(cat, value, on(age));
    expect(stdout).toBe(`${JSON.stringify(value)}\n`);
  });

  test("a large result reaches the program and the next task", async () => {
    const job = await skein.map(samples, [30_000], on(age));
    const [result] = await job.results();
    expect(result?.get(1n)?.at(-1)).toBe(30_000);
    const { value } = await skein.run(look, [{ $skein: 0 }, { $skein: job.outputs }], on(age));
    expect(value).toEqual([{ $skein: 0 }, { $skein: [result] }]);
  });

  test("the outputs of a job can be named by the beginning of its id", async () => {
    const { id } = await skein.map(look, [1, 2], on(age));
    const { outputs } = skein.job<{ value: unknown }>(id.slice(0, 8));
    const { value } = await skein.run(look, outputs, on(age));
    expect(value).toMatchObject([{ value: 1 }, { value: 2 }]);
    const paired = await skein.map(look, outputs, on(age));
    expect(await paired.results()).toMatchObject([
      { value: { value: 1 } },
      { value: { value: 2 } },
    ]);
    expect((await paired.view()).after).toEqual([{ job: id, mode: "each" }]);
    const unknown = skein.run(look, skein.job("0000000000").outputs);
    await expect(unknown).rejects.toMatchObject({ code: "unknown_dependency" });
  });

  test("a schema validates real values, also those that a reference brings", async () => {
    const { output } = await skein.submit(total, new Map([["a", 2n ** 64n]]), on(age));
    expect(await skein.run(total, new Map([["b", output]]), on(age))).toBe(2n ** 64n);
    expect(await skein.run(total, undefined, on(age))).toBe(0n);
    await expect(skein.run(total, output as never, on(age))).rejects.toThrow(/bad_input.*bigint/);
  });

  test("a result that would be lost is refused with its place, and not tried again", async () => {
    await expect(skein.run(forgetful, null, on(age))).rejects.toThrow(
      /\(bad_result\) in attempt 1: .*at \.page: it is a Promise\. Await it/,
    );
  });

  test("a command reads plain JSON", async () => {
    const { stdout } = await skein.run(cat, [new Map([[1n, Buffer.from("a")]])], on(age));
    expect(stdout).toBe('[[["1","YQ=="]]]\n');
  });
});

test("a date beside a reference keeps its type, and one in a result reaches a command as a string", async () => {
  const at = new Date(0);
  const { output } = await skein.submit(look, at);
  const { value } = await skein.run(look, [at, output], on("new"));
  expect(value).toMatchObject([at, { value: at }]);
  expect((await skein.run(cat, output, on("new"))).stdout).toContain(JSON.stringify(at));
});

test("a command reads the results of other jobs, and a user's own key, as plain JSON", async () => {
  const { output } = await skein.submit(samples, 1);
  const { stdout } = await skein.run(cat, [output, { $skein: 0 }], on("new"));
  expect(stdout).toBe('[[["1","AACAPw=="]],{"$skein":0}]\n');
});

test.for(["new", "old"])("a stored input brings its 200 files to the %s worker", async (age) => {
  const files = await Promise.all(Array.from({ length: 200 }, (_, i) => skein.put(`file ${i}`)));
  expect(await skein.run(useFiles, files, on(age))).toBe("file 199");
});

test("the CLI reads and prints plain JSON, and only the HTTP API shows tags", async () => {
  const job = await skein.map(look, [new Set([1n])]);
  await job.wait();
  expect(await node(cli, "results", job.id)).toBe('{"value":["1"],"saw":"Set(1) { 1n }"}\n');
  const view: unknown = JSON.parse(await node(cli, "task", "get", job.id, "--json"));
  expect(view).toMatchObject({ input: ["1"], result: { value: ["1"] } });
  expect(await skein.client.task(job.id, 0)).toMatchObject({ input: { $skein: "Set" } });

  const module = `import { defineTask } from "skein";
    export const wrap = defineTask({ name: "wrap", run: (input) => new Set([input, 2n]) });`;
  const file = join(cluster.dir, "wrap.mjs");
  writeFileSync(file, module);
  writeFileSync(join(old.project, "in.ndjson"), '{"$skein":0}\n{"$skein":"Set","of":[]}\n');
  expect(await node(cli, "map", file, "--input", "in.ndjson")).toBe(
    '[{"$skein":0},"2"]\n[{"$skein":"Set","of":[]},"2"]\n',
  );
});

test("a client of the HTTP API writes tags itself", async () => {
  const { hash, bytes } = await bundleFile(join(import.meta.dirname, "value-tasks.ts"));
  await skein.client.putPayload(hash, bytes);
  const code = { kind: "function", bundle: hash } as const;
  const submit = async (input: unknown) => {
    const head = { spec: { task: "look", code, needs: { required: { age: "new" } } } };
    const job = await skein.client.submit({ head, lines: `${JSON.stringify(input)}\n` });
    return skein.job(job.id).results();
  };
  expect(await submit([{ $skein: "BigInt", of: "7" }, { $skein: 0 }])).toMatchObject([
    { saw: "[ 7n, { '$skein': 0 } ]" },
  ]);
  await expect(submit({ a: { $skein: "Buffer", of: "!!!!" } })).rejects.toThrow(
    /bad_input.*at \.a: the Buffer data is not valid base64/,
  );
  const gone = { $skein: "File", hash: "0".repeat(64), size: 1, name: "genome.fa" };
  await expect(submit(gone)).rejects.toMatchObject({
    code: "payload_missing",
    message: expect.stringContaining("genome.fa is no longer stored."),
  });
});

test("a stored key of 0.1.0 still finds its job if the module has names that the codec has too", async () => {
  using first = installRelease("0.1.0");
  let main = first.cli;
  await using upgraded = await ProcessCluster.start({ workers: 0, cli: () => main });
  const module = `import { defineTask } from "skein";
    const read = (tag) => tag + 1;
    export const mark = defineTask({ name: "mark", run: (codec) => read(codec) });`;
  writeFileSync(join(first.project, "keyed.js"), module);
  const script = "skein map keyed.js --input 1..2 --key nightly --detach";
  const submit = () => runScript(script, { cli: main, cluster: upgraded, cwd: first.project });
  const { stdout: job } = await submit();
  expect(job).toMatch(/^\w{16}\n$/);

  await upgraded.stopMaster();
  main = cli;
  await upgraded.startMaster();
  expect(await submit()).toMatchObject({ code: 0, stdout: job });
});
