import { createHash } from "node:crypto";
import { afterAll, beforeAll, expect, test } from "vitest";
import { fileTag } from "../../../protocol/data/values.ts";
import { limits } from "../../../protocol/limits.ts";
import { endReasons } from "../../../protocol/model.ts";
import { encodeStored, storedBit, type OutcomeItem } from "../../../protocol/outcome-block.ts";
import { ApiWorld } from "../api-world.fixture.ts";

let world: ApiWorld;
let workers = 0;
beforeAll(async () => {
  world = await ApiWorld.open();
});
afterAll(() => world[Symbol.asyncDispose]());

/** Only the first bytes are right, so a master that decoded images would refuse these. */
const begins = (start: string, size = 64) => Buffer.from(start.padEnd(size), "latin1");
const png = begins("\x89PNG\r\n\x1a\n");
const gif = begins("GIF89a");

async function put(bytes: Buffer, name = "file") {
  const [hash, size] = [createHash("sha256").update(bytes).digest("hex"), bytes.length];
  await world.master.payloads.put(hash, bytes, { maxBytes: size, bytes: size });
  return fileTag({ hash, size, encoding: "bytes", name });
}

/** These workers are silent and soon get no more work, so each job has a new one. */
async function assignedJob(inputs: readonly number[]) {
  const id = `w${++workers}`;
  const job = await world.submit(inputs, {}, { needs: { amounts: { [id]: 1_000 } } });
  const worker = await world.register(id, { cpu: 8_000, [id]: 8_000 });
  await expect.poll(() => world.assigned(worker, job).length).toBe(inputs.length);
  return { job, worker };
}

async function imageOfOutcome(item: Partial<OutcomeItem>) {
  const { job, worker } = await assignedJob([0]);
  await world.report(worker, job, [{ task: 0, ...item }]);
  return world.get(`/v1/jobs/${job}/tasks/0/image`);
}

const json = (value: unknown) => Buffer.from(JSON.stringify(value));
const imageOf = (result: unknown) => imageOfOutcome({ value: json(result) });
const imageOfStored = async (bytes: Buffer, encoding: "json" | "bytes") =>
  imageOfOutcome({ code: storedBit, value: encodeStored({ ...(await put(bytes)), encoding }) });

test.each([
  ["image/png", png],
  ["image/jpeg", begins("\xff\xd8\xff\xe0")],
  ["image/gif", gif],
  ["image/gif", begins("GIF87a<script>alert(1)</script>")],
  ["image/webp", begins("RIFF\n\0\0\0WEBP")],
])("%s is served by its first bytes, whatever its name", async (type, bytes) => {
  const text = bytes.toString("base64");
  for (const result of [await put(bytes, "page.html"), { $skein: "Buffer", of: text }, text]) {
    const headers = { "content-type": type, "x-content-type-options": "nosniff" };
    expect(await imageOf({ result })).toMatchObject({ status: 200, headers, bytes });
  }
});

test.each([
  ["SVG", begins('<svg xmlns="http://www.w3.org/2000/svg"/>')],
  ["HTML", begins("<!doctype html>GIF89a")],
  ["a sound", begins("RIFF\0\0\0\0WAVE")],
  ["an empty file", Buffer.alloc(0)],
])("%s is no image, also under the name of one", async (_, bytes) => {
  const result = [await put(bytes, "frame.png"), bytes.toString("base64")];
  expect(await imageOf(result)).toMatchObject({ status: 204, text: "" });
});

test("the first image of a result is served, also behind many other files", async () => {
  const logs = await Promise.all(Array.from({ length: 20 }, (_, n) => put(begins(`log ${n}`))));
  const [file, text] = [await put(png, "z.PNG"), gif.toString("base64")];
  expect((await imageOf([...logs, file, await put(gif, "a.gif"), text])).bytes).toEqual(png);
  expect((await imageOf(["größer", text, file])).bytes).toEqual(gif);
});

test("a stored result is searched too", async () => {
  const large = begins("GIF89a", limits.searchedResultBytesMax * 0.7);
  expect((await imageOfStored(json([large.toString("base64")]), "json")).bytes.equals(large)).toBe(
    true,
  );
  expect((await imageOfStored(json([await put(png)]), "json")).bytes).toEqual(png);
  expect((await imageOfStored(png, "bytes")).bytes).toEqual(png);
});

test("what is too large is refused, also if its tag claims a small size", async () => {
  const largest = await imageOf(await put(begins("GIF89a", limits.imageBytesMax)));
  expect(largest.bytes.length).toBe(limits.imageBytesMax);
  const file = await put(begins("GIF89a", limits.imageBytesMax + 1));
  expect((await imageOf({ ...file, size: 64 })).json).toMatchObject({ code: "too_large" });
  const result = begins("[]", limits.searchedResultBytesMax + 1);
  expect((await imageOfStored(result, "json")).json).toMatchObject({ code: "too_large" });
});

test("a failed task has no image, and a lost file is not taken for none", async () => {
  const value = json({ name: "E", message: png.toString("base64") });
  expect((await imageOfOutcome({ code: endReasons.error.code, value })).status).toBe(204);
  const lost = await imageOf({ ...(await put(png)), hash: "0".repeat(64) });
  expect(lost.json).toMatchObject({
    code: "not_found",
    detail: expect.stringContaining("is not stored"),
  });
});

test("a task that has not ended, or does not exist, is not taken for one without an image", async () => {
  const job = await world.submit([0]);
  const statusOf = async (task: number) =>
    (await world.get(`/v1/jobs/${job}/tasks/${task}/image`)).status;
  expect(await Promise.all([0, 1, -1].map(statusOf))).toEqual([404, 404, 400]);
});

test("a list of tasks begins at `from` and goes on at its cursor, also for a retired job", async () => {
  const { job, worker } = await assignedJob([0, 1, 2, 3, 4]);
  const list = async (query: string) =>
    (await world.get(`/v1/jobs/${job}/tasks?limit=2&${query}`)).json;
  const check = async () => {
    const page = await list("from=2");
    expect(page).toMatchObject({ items: [{ task: 2 }, { task: 3 }], total: 5 });
    expect(await list(`from=2&cursor=${String(page.nextCursor)}`)).toMatchObject({
      items: [{ task: 4 }],
    });
    expect(await list("from=9")).toMatchObject({ items: [], nextCursor: null });
  };
  await check();
  await world.work(worker, job);
  world.retire(job);
  await check();
});
