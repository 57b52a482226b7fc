// Names and uploads over HTTP, on a master without workers.

import { hash } from "node:crypto";
import { Readable } from "node:stream";
import { afterAll, beforeAll, expect, test } from "vitest";
import { createClient, type Client } from "../src/client/index.ts";
import { ApiWorld, token } from "../src/master/api/api-world.fixture.ts";
import { holder } from "../src/master/api/tokens/holders.fixture.ts";

let world: ApiWorld;
let client: Client;
beforeAll(async () => {
  world = await ApiWorld.open();
  client = createClient({ masters: [`http://127.0.0.1:${world.port}`], token });
});
afterAll(() => world[Symbol.asyncDispose]());

const put = (path: string, body: string, more: object = {}) =>
  world.call("PUT", `/v1/data/${path}`, { body, ...more });
const asFile = { type: "text/html" };
const tag = (name: string, text: string) => {
  return { $skein: "File", hash: hash("sha256", text), size: text.length, encoding: "bytes", name };
};

test("a JSON body comes back with all its digits, and null is a value", async () => {
  const { json } = await put("n?for=90d", '{\n  "n": 12345678901234567890\n}\n');
  expect(Date.parse(String(json["until"])) - Date.parse(String(json["kept"]))).toBe(
    90 * 86_400_000,
  );
  expect((await world.get("/v1/data/n")).text).toBe('{"n": 12345678901234567890}');
  await client.keep("n", "null");
  expect(await client.kept("n")).toBe("null");
  await client.removeName("n");
  expect(await client.kept("n")).toBeUndefined();
});

test("any other body is a file that no browser renders, whatever its name", async () => {
  const path = encodeURIComponent(`"; ${"é".repeat(240)}.html`);
  expect((await put(path, "<b>", asFile)).json).toMatchObject({ kind: "file", size: 3 });
  const { text, headers } = await world.get(`/v1/data/${path}`);
  expect([text, headers["content-type"]]).toEqual(["<b>", "application/octet-stream"]);
  expect(headers["content-disposition"]).toBe(
    `attachment; filename="__ ${"_".repeat(240)}.html"; filename*=UTF-8''${path}`,
  );
  expect((await put("empty", "", asFile)).json).toMatchObject({ kind: "file", size: 0 });
});

test("a resumed download starts again if the name has another file by then", async () => {
  await put("talk", "first", asFile);
  const { etag } = (await world.call("HEAD", "/v1/data/talk")).headers;
  const resume = () =>
    world.get("/v1/data/talk", { headers: { range: "bytes=2-", "if-range": etag } });
  expect(await resume()).toMatchObject({ status: 206, text: "rst" });
  await put("talk", "second", asFile);
  expect(await resume()).toMatchObject({ status: 200, text: "second" });
});

test("a long value is stored, and its name keeps the files inside it", async () => {
  await client.upload({ open: () => Readable.from([Buffer.from("inner")]) });
  const value = { pad: "x".repeat(100_000), file: tag("a", "inner") };
  await put("long", JSON.stringify(value));
  const job = await world.submit([value.file]);
  expect((await world.get("/v1/data/long")).json).toEqual(value);
  expect(await client.nameInfo("long")).toMatchObject({
    jobs: [job],
    payloads: [{ name: null }, { hash: value.file.hash, masters: ["m1"] }],
  });
});

test.each([
  ["cafe", "1", "job id prefix"],
  ["..%2Fx", "1", "mistaken for a path"],
  ["a%0Ab", "1", "control characters"],
  ["x?for=soon", "1", "not a valid duration"],
  ["x?for=0", "1", "greater than zero"],
  ["x?until=1d", "1", 'does not take the query parameter "until"'],
  ["x", "{", "not valid JSON"],
  ["x", "", "not valid JSON"],
  ["x", " ".repeat(5 * 2 ** 20), "is limited to 4 MiB"],
  ["x?as=line", '@{"value":1,"refs":[]}', "stored is missing"],
  ["x", JSON.stringify(tag("../up", "")), "is not a valid file name"],
  ["x", JSON.stringify(tag("genome.fa", "never")), "genome.fa is no longer stored."],
])("a bad request to keep %s is refused with its reason (%#)", async (path, body, why) => {
  expect((await put(path, body)).json["detail"]).toContain(why);
  expect(await client.kept("x")).toBeUndefined();
});

test("a submitter cannot replace or remove the name of another, and an operator can", async () => {
  await put("owned", "1", await holder(world, "submitter", "sam"));
  const sue = await holder(world, "submitter", "sue");
  const remove = async (who: object) => (await world.call("DELETE", "/v1/data/owned", who)).status;
  expect([(await put("owned", "2", sue)).status, await remove(sue)]).toEqual([403, 403]);
  expect(await remove(await holder(world, "operator", "olga"))).toBe(200);
});

test("a request that is repeated with its key does not undo a later one", async () => {
  const keyed = { headers: { "idempotency-key": "one" } };
  await put("twice", "1", keyed);
  await put("twice", "2");
  expect((await put("twice", "1", keyed)).status).toBe(201);
  expect(await client.kept("twice")).toBe("2");
});

test("pages list each name once, in order", async () => {
  const names = Array.from({ length: 20 }, (_, i) => `page ${(i * 7) % 20}`);
  await Promise.all(names.map((name) => client.keep(name, "1")));
  const listed: string[] = [];
  for (let cursor: string | null = ""; cursor !== null;) {
    const page = await client.names({ prefix: "page", limit: 3, cursor });
    listed.push(...page.items.map(({ name }) => name));
    cursor = page.nextCursor;
  }
  expect(listed).toEqual(names.toSorted());
});

test("an upload whose source fails ends with that error, and is not repeated", async () => {
  const failure = new Error("the file has changed");
  let opened = 0;
  async function* open() {
    opened++;
    yield Buffer.from("half");
    throw failure;
  }
  await expect(client.upload({ open })).rejects.toBe(failure);
  expect(opened).toBe(1);
  expect(await client.checkUpload({ hash: hash("sha256", "half") })).toEqual({ stored: null });
});
