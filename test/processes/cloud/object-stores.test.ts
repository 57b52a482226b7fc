import { createHash, randomBytes } from "node:crypto";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { openJournal } from "../../../src/journal/engines.ts";
import { databaseOf } from "../../../src/journal/postgres/database.ts";
import { partsStore } from "../../../src/journal/postgres/parts.ts";
import {
  bodyOf,
  listed,
  mib,
  objectStoreCases,
  read,
} from "../../../src/lib/objects/conformance.fixture.ts";
import { MemoryStore } from "../../../src/lib/objects/memory-store.fixture.ts";
import type { BucketOptions } from "../../../src/lib/objects/s3-http.ts";
import { parseBucketUrl } from "../../../src/lib/objects/s3-url.ts";
import { awsChain, S3Store } from "../../../src/lib/objects/s3.ts";
import { answers, away, bucketProxy, fails, only } from "../../tools/bucket-proxy.ts";
import { hasPostgres, Postgres } from "../../tools/postgres.ts";
import { bucketKeys, Seaweed, weed } from "../../tools/seaweed.ts";

const keys = {
  accessKeyId: bucketKeys.SKEIN_STORE_ACCESS_KEY,
  secretAccessKey: bucketKeys.SKEIN_STORE_SECRET_KEY,
};
const small = bodyOf(Buffer.from("abc"));
const large = randomBytes(16 * mib + 1);

describe("a store in memory", () => objectStoreCases(() => new MemoryStore()));

describe.skipIf(!hasPostgres())("a store in the database (needs PostgreSQL)", () => {
  let postgres: Postgres;
  beforeAll(async () => void (postgres = await Postgres.start()));
  afterAll(() => postgres[Symbol.asyncDispose]());

  objectStoreCases(async () => {
    const journal = await openJournal(postgres.journalUrl());
    onTestFinished(async () => journal[Symbol.asyncDispose]());
    return partsStore(databaseOf(journal) ?? expect.unreachable());
  });
});

describe.skipIf(!weed.path)(`a bucket${weed.whySkipped}`, () => {
  let seaweed: Seaweed;
  beforeAll(async () => void (seaweed = await Seaweed.start()));
  afterAll(() => seaweed[Symbol.asyncDispose]());

  const open = (url = seaweed.storeUrl(), more: Partial<BucketOptions> = {}) =>
    new S3Store({ url: parseBucketUrl(url), keys: async () => keys, ...more });

  async function proxied(more?: Partial<BucketOptions>) {
    const proxy = await bucketProxy(seaweed.port);
    onTestFinished(() => proxy[Symbol.dispose]());
    return { proxy, store: open(seaweed.storeUrl({ port: proxy.port }), more) };
  }

  objectStoreCases(open);

  test("a key with signs of URLs and XML is listed and deleted", async () => {
    const [store, key] = [open(), `j/a b+c&<"é'>%20`];
    await store.put(key, small);
    expect(await listed(store)).toEqual([`${key} 3`]);
    await store.delete([key]);
    expect(await listed(store)).toEqual([]);
  });

  test("each part carries its checksum, and one that fails is sent again", async () => {
    const { store, proxy } = await proxied();
    proxy.fault = only(/partNumber=2/, fails(503, "SlowDown"), 1);
    await store.put("j/a", bodyOf(large));
    expect((await read(store, "j/a"))?.equals(large)).toBe(true);
    const sums = [0, 8, 8, 16].map((at) =>
      createHash("md5")
        .update(large.subarray(at * mib, (at + 8) * mib))
        .digest("base64"),
    );
    const puts = proxy.seen.filter(({ method }) => method === "PUT");
    expect(puts.map(({ headers }) => String(headers["content-md5"])).toSorted()).toEqual(
      sums.toSorted(),
    );
  });

  test("a 200 with an error in its body fails the upload, which is aborted", async () => {
    const { store, proxy } = await proxied();
    proxy.fault = only(/^POST.*uploadId/, fails(200, "InternalError"));
    await expect(store.put("j/a", bodyOf(large))).rejects.toThrow("(200 InternalError)");
    expect(await listed(store)).toEqual([]);
  });

  test("an abandoned upload is listed, and deleting its key aborts it and no other", async () => {
    const store = open(seaweed.storeUrl({ prefix: "left" }));
    for (const key of ["a", "b"]) await seaweed.request("POST", `/left/j/${key}?uploads`);
    expect(await listed(store, "j/")).toEqual(["j/a 0", "j/b 0"]);
    await store.delete(["j/a"]);
    expect(await listed(store, "j/")).toEqual(["j/b 0"]);
  });

  test("uploads to a bucket that hangs read 32 MiB together, and give the memory back", async () => {
    const { store, proxy } = await proxied();
    proxy.fault = only(/^PUT/, () => true);
    let taken = 0;
    function* endless() {
      for (;;) {
        taken++;
        yield large.subarray(0, mib);
      }
    }
    const stop = new AbortController();
    const puts = ["a", "b", "c"].map((key) =>
      store.put(key, { size: 999 * mib, chunks: endless() }, stop.signal),
    );
    await expect.poll(() => proxy.seen.filter(({ method }) => method === "PUT").length).toBe(4);
    expect(taken).toBe(32);
    stop.abort();
    await Promise.allSettled(puts);
    proxy.fault = undefined;
    await store.put("d", small);
    // An upload that is stopped before it has learned its id cannot be aborted.
    const unnamed = ["a", "b", "c"]
      .filter((key) => !proxy.seen.some(({ url }) => url?.match(`/${key}\\?.*uploadId`)))
      .map((key) => `${key} 0`);
    expect(unnamed.length).toBeLessThan(3);
    expect((await listed(store)).filter((line) => !unnamed.includes(line))).toEqual(["d 3"]);
  });

  test.each([
    ["is away", away, "away", "Check the endpoint"],
    ["is a web page", answers(200, "<html></html>"), "away", "Check the endpoint"],
    ["is a missing page", answers(404, "Not found"), "refused", "Check the endpoint"],
    ["is full", fails(507, "XMinioStorageFull"), "full", "quota"],
    ["has another time", fails(403, "RequestTimeTooSkewed"), "refused", "clock"],
    ["is elsewhere", answers(301, "", { "x-amz-bucket-region": "x" }), "refused", "region=x"],
  ])(
    "a bucket that %s fails each call with a remedy, and never looks empty",
    async (_, fault, kind, todo) => {
      const { store, proxy } = await proxied();
      proxy.fault = fault;
      const error = { name: "StoreUnavailable", kind, todo: expect.stringContaining(todo) };
      await expect(store.put("a", small)).rejects.toMatchObject(error);
      await expect(store.get("a", { range: { start: 1, end: 2 } })).rejects.toMatchObject(error);
      await expect(listed(store)).rejects.toMatchObject(error);
      await expect(store.delete(["a"])).rejects.toMatchObject(error);
    },
  );

  test("a bucket that falls silent before or within its answer fails the call", async () => {
    const { store, proxy } = await proxied({ silenceMs: 100 });
    proxy.fault = ({ method }, response) => method === "PUT" || response.write("a");
    await Promise.all([
      expect(store.put("a", small)).rejects.toThrow(/cannot be reached.*TIMEOUT/),
      expect(read(store, "a")).rejects.toThrow(/cannot be reached.*TIMEOUT/),
    ]);
  });

  test("a listing whose pages do not advance fails", async () => {
    const { store, proxy } = await proxied();
    const page = "<ListBucketResult><IsTruncated>true</IsTruncated></ListBucketResult>";
    proxy.fault = only(/list-type/, answers(200, page));
    await expect(listed(store)).rejects.toThrow("invalid S3 response");
  });

  test("AWS's chain is asked for each request, and its failure or absence has a remedy", async () => {
    const given = [keys, { ...keys, sessionToken: "renewed" }];
    const provide = async () => given.shift() ?? Promise.reject(new Error("none"));
    const chain = awsChain(() => ({ defaultProvider: () => provide }));
    const { store, proxy } = await proxied({ keys: chain });
    await store.put("a", small);
    proxy.fault = fails(404, "NoSuchKey");
    await store.get("a");
    expect(proxy.seen.map(({ headers }) => headers["x-amz-security-token"])).toEqual([
      undefined,
      "renewed",
    ]);
    await expect(store.get("a")).rejects.toMatchObject({
      todo: expect.stringContaining("an IAM role"),
    });
    const absent = () => {
      throw new Error("Cannot find module");
    };
    const hint = expect.stringContaining("npm install @aws-sdk/credential-provider-node");
    expect(() => awsChain(absent)).toThrow(expect.objectContaining({ hint }));
  });
});
