import * as fc from "fast-check";
import { afterAll, beforeAll, expect, test } from "vitest";
import { manifestOf } from "../../../core/apps/apps.fixture.ts";
import { ApiWorld, settled } from "../api-world.fixture.ts";
import { takesGzip } from "./compression.ts";

let world: ApiWorld;
beforeAll(async () => {
  world = await ApiWorld.open();
});
afterAll(async () => {
  await world[Symbol.asyncDispose]();
});

const large = "/v1/openapi.json";
const asBrowser = { "accept-encoding": "gzip, deflate, br, zstd" };
const get = (path: string, headers: Record<string, string>) => world.get(path, { headers });

test("a long answer comes as gzip to who takes it, and says the same", async () => {
  const plain = await get(large, {});
  expect(plain.headers["content-encoding"]).toBeUndefined();
  expect(plain.headers["vary"]).toBe("accept-encoding");
  const packed = await get(large, asBrowser);
  expect(packed.headers).toMatchObject({ "content-encoding": "gzip", vary: "accept-encoding" });
  expect(packed.headers["content-length"]).toBe(String(packed.bytes.length));
  expect(packed.bytes.length).toBeLessThan(plain.bytes.length / 4);
  expect(packed.text).toBe(plain.text);
});

test("nobody gets gzip who refuses it, nor for an answer that fits into a packet", async () => {
  const refused = await get(large, { "accept-encoding": "gzip;q=0, identity" });
  expect(refused.headers["content-encoding"]).toBeUndefined();
  const short = await get("/v1/version", asBrowser);
  expect([short.headers["content-encoding"], short.headers["vary"]]).toEqual([
    undefined,
    "accept-encoding",
  ]);
});

test("the response to an enqueue is compressed only if it needs several round trips", async () => {
  await using own = await ApiWorld.open();
  await own.register("w1", { cpu: 1_000 }, manifestOf(["order"]));
  const codingOf = async (length: number) => {
    const jobs = Array.from({ length }, () => ({ task: "order", delay: "1h" }));
    const { headers, json } = await own.post("/v1/enqueue", { jobs }, { headers: asBrowser });
    expect(json["items"]).toHaveLength(length);
    return headers["content-encoding"];
  };
  expect([await codingOf(64), await codingOf(500)]).toEqual([undefined, "gzip"]);
});

test("an ETag is of one coding, and spares the body in that one", async () => {
  const { etag: plain = "" } = (await get(large, {})).headers;
  const { etag: packed = "" } = (await get(large, asBrowser)).headers;
  expect(packed).not.toBe(plain);
  const again = await get(large, { ...asBrowser, "if-none-match": packed });
  expect([again.status, again.text, again.headers.etag]).toEqual([304, "", packed]);
  expect(again.headers["vary"]).toBe("accept-encoding");
  expect((await get(large, { ...asBrowser, "if-none-match": plain })).status).toBe(200);
});

test("streams are sent as they come", async () => {
  const worker = await world.register();
  const job = await world.submit(Array.from({ length: 4 }, () => "x".repeat(2_000)));
  await settled();
  await world.work(worker, job);
  const outcomes = await get(`/v1/jobs/${job}/outcomes`, asBrowser);
  expect(outcomes.headers["content-encoding"]).toBeUndefined();
  expect(outcomes.bytes.length).toBeGreaterThan(8_000);
});

test("gzip is used exactly if the header names it with a weight above zero", async () => {
  const coding = fc.constantFrom("gzip", "GZip", "br", "identity", "pack200-gzip", "gzip-next");
  const weight = fc.constantFrom(undefined, "0", "0.", "0.000", "0.001", "0.5", "1.0");
  const gap = fc.constantFrom("", " ", "\t");
  const list = fc.uniqueArray(fc.tuple(coding, weight, gap), {
    selector: ([one]) => one.toLowerCase(),
  });
  const property = fc.property(list, (all) => {
    const items = all.map(([name, q, _]) => `${_}${name}${_}${q ? `;${_}q=${q}${_}` : ""}`);
    const meant = all.some(([name, q = "1"]) => name.toLowerCase() === "gzip" && Number(q) > 0);
    return takesGzip({ "accept-encoding": items.join(",") }) === meant;
  });
  await fc.assert(property, { numRuns: 500 });
});
