import { expect, test } from "vitest";
import { fakeCluster, fakeJob } from "../fakes.fixture.ts";
import { wholeLines } from "./whole-lines.ts";

const lost = '@{"task":0,"state":"failed","reason":"error"}';
const cancelled = '@{"task":0,"state":"cancelled","reason":"user"}';
const gone = '@{"task":0,"state":"failed","reason":"payload_gone","gone":true}';
const stored = '@{"stored":{"hash":"ab"}}';

async function whole(jobs: Readonly<Record<string, readonly string[]>>): Promise<string[]> {
  async function* linesOf(job: string) {
    yield* jobs[job] ?? [];
  }
  const lines: string[] = [];
  for await (const line of wholeLines(Object.keys(jobs), linesOf)) lines.push(line);
  return lines;
}

test("a line of a retry stands where the task that it repeats was lost", async () => {
  const jobs = { a: ["0", lost, stored, cancelled, "4", lost], b: [lost, "30", lost], c: ["10"] };
  // The last retry was cancelled before it had all inputs.
  expect(await whole(jobs)).toEqual(["0", "10", stored, "30", "4", lost]);
});

test("a task whose result alone is gone is not taken for one that was repeated", async () => {
  expect(await whole({ a: [gone, lost, "2"], b: ["1"] })).toEqual([gone, "1", "2"]);
});

test("skein results --whole prints a job and its retry as one, from any task on", async () => {
  const [old, retry] = ["4f2a91c000112233", "77aa00112233ffee"];
  const done = { state: "succeeded" } as const;
  await using fake = await fakeCluster({
    [`GET /v1/jobs/${old}`]: () => fakeJob({ id: old, state: "failed" }),
    [`GET /v1/jobs/${retry}`]: () => fakeJob({ ...done, id: retry, retryOf: old }),
    [`GET /v1/jobs/${old}/results`]: () => Buffer.from(`0\n${lost}\n2\n`),
    [`GET /v1/jobs/${retry}/results`]: () => Buffer.from("1\n"),
  });
  expect(await fake.run(`results ${retry}`)).toMatchObject({ stdout: "1\n" });
  expect(await fake.run(`results ${retry} --whole`)).toMatchObject({ stdout: "0\n1\n2\n" });
  expect(await fake.run(`results ${retry} --whole --from 1`)).toMatchObject({ stdout: "1\n2\n" });
});
