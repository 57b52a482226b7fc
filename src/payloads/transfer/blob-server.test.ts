import { Readable } from "node:stream";
import { buffer } from "node:stream/consumers";
import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { HandClock } from "../../lib/hand-clock.fixture.ts";
import { SkeinError } from "../../protocol/errors.ts";
import { blobFile } from "../blobs/blob-files.ts";
import { failOnce, flipBit, hashOf, mib, sample } from "../blobs/blobs.fixture.ts";
import { checkGrant, makeGrant, workerKey } from "./grants.ts";
import { leaderNow, startFake, startNode, until } from "./peers.fixture.ts";
import { Meter } from "./traffic.ts";
import { Semaphore, type Release } from "./semaphore.ts";
import { decodeChunks, decodeWant, encodeChunks, encodeWant } from "./wire.ts";

const { bytes, hash, blob } = sample(5 * mib + 3);
const all = async (body: Promise<Readable | undefined> | Readable | undefined) =>
  buffer((await body) ?? Readable.from([]));

async function* pieces(): AsyncGenerator<Buffer> {
  for (let at = 0; at < bytes.length; at += 100_000) yield bytes.subarray(at, at + 100_000);
}

describe("access", () => {
  it("only a fresh grant for this process reads, and only a grant to store writes", async () => {
    const { client, peer, key, forUploads } = await startNode({ has: bytes });
    const refused = [
      "",
      makeGrant(key, { to: "w", what: "data", until: leaderNow - 1 }),
      makeGrant(workerKey("token", peer.id, 2), { to: "w", what: "data" }),
      makeGrant(workerKey("token", "other", 1), { to: "w", what: "data" }),
      peer.grant.replace(`.${leaderNow}.`, ".."),
      peer.grant.replace("data", "store"),
    ];
    for (const grant of refused) {
      await expect(client.read({ ...peer, grant }, hash)).rejects.toThrow("no valid grant");
    }
    await expect(client.push(peer, pieces())).rejects.toHaveProperty("code", "forbidden");
    await expect(client.read(forUploads, hash)).rejects.toHaveProperty("code", "forbidden");
  });

  it("a grant for calls neither reads nor writes", async () => {
    const { client, peer, key } = await startNode({ has: bytes });
    const gateway = { ...peer, grant: makeGrant(key, { to: "gw", what: "calls" }) };
    await expect(client.read(gateway, hash)).rejects.toHaveProperty("code", "forbidden");
    await expect(client.push(gateway, pieces())).rejects.toHaveProperty("code", "forbidden");
  });

  it("a worker that has no key yet accepts no grant", () => {
    expect(checkGrant("", makeGrant("", { to: "w", what: "data" }), 0)).toBeUndefined();
  });

  it("a grant is not sent to a port that has another key", async () => {
    const shown: string[] = [];
    const { client, peer } = await startNode({ tls: true });
    const other = await startNode({ tls: true, grantOf: (text) => void shown.push(text) });
    const pong = await client.get({ ...peer, grant: "" }, "/v1/ping");
    expect([pong.statusCode, await pong.body.text()]).toEqual([200, peer.id]);
    const plain = { address: peer.address.replace("https", "http") };
    await expect(client.get(plain, "/v1/ping")).rejects.toThrow();
    const wrong = { ...peer, address: other.peer.address };
    await expect(client.read(wrong, hash)).rejects.toThrow("does not have the key");
    expect(shown).toEqual([]);
  });

  it("paths and ranges that name no chunk are refused", async () => {
    const { client, peer } = await startNode({ has: bytes });
    const statusOf = async (path: string, headers = {}) =>
      (await client.get(peer, `/v1/payloads/${path}`, { headers })).statusCode;
    expect(await statusOf(`../sums/${hash}`)).toBe(404);
    expect(await statusOf(hash, { range: `bytes=${blob.size}-` })).toBe(416);
    // There are more of these than turns, so a refusal must end its turn.
    for (const text of ["bytes=1-262143", "bytes=0-9", "bytes=0-", "bytes=-0", ""]) {
      expect(await statusOf(`${hash}/chunk`, { range: text })).toBe(400);
      expect(await statusOf(`${hash}/chunk`, { "skein-want": `AAAA${text}` })).toBe(400);
    }
  });

  it("a port that is taken is refused, or skipped if the user did not choose it", async () => {
    const { port } = await startNode();
    await expect(startNode({ port })).rejects.toThrow(`port ${port}: it is in use`);
    expect((await startNode({ port, nextFree: true })).port).toBeGreaterThan(port);
  });
});

describe("a master", () => {
  it.each([false, true])("uploads a stream and reads ranges of it (TLS: %s)", async (tls) => {
    const { client, peer, forUploads, store } = await startNode({ tls });
    expect(await client.read(peer, hash)).toBeUndefined();
    expect(await client.push(forUploads, pieces())).toEqual(blob);
    const part = await all(client.read(peer, hash, { range: { start: 7, end: 2 * mib + 1 } }));
    expect(part.equals(bytes.subarray(7, 2 * mib + 1))).toBe(true);
    const reading = await client.read(peer, hash);
    await store.delete([hash]);
    expect(hashOf(await all(reading))).toBe(hash);
  });

  it("can send the same stream to another worker after an early refusal", async () => {
    const upload = () => Promise.reject(new SkeinError("no_room", "No room."));
    const [full, { client, forUploads }] = [await startNode({ upload }), await startNode()];
    const source = pieces();
    await expect(client.push(full.forUploads, source)).rejects.toHaveProperty("code", "no_room");
    expect(await client.push(forUploads, source, blob)).toEqual(blob);
  });

  it("learns why an upload failed half-way, and the worker keeps nothing", async () => {
    const { client, forUploads, store, filesIn } = await startNode();
    async function* broken() {
      yield bytes;
      throw new Error("the source broke");
    }
    await failOnce("write", "ENOSPC", 1);
    await expect(client.push(forUploads, pieces())).rejects.toHaveProperty("code", "no_room");
    await expect(client.push(forUploads, broken())).rejects.toThrow("the source broke");
    await expect(client.push(forUploads, pieces(), { size: 6 * mib })).rejects.toThrow(
      "but received",
    );
    await until(() => filesIn("incoming").length === 0);
    expect(store.list()).toEqual([]);
  });

  it("gets an error instead of damaged bytes, and instead of waiting forever", async () => {
    const { client, peer, dir, lost } = await startNode({ has: bytes });
    await flipBit(blobFile(dir, blob), 4 * mib, "disk");
    await expect(all(client.read(peer, hash))).rejects.toMatchObject({ code: "ECONNRESET" });
    await until(() => lost.includes(hash));
    const silent = await startFake(bytes, (response) => response.writeHead(200).write("a"));
    const hasty = await startNode({ silentMs: 200 });
    await expect(all(hasty.client.read(silent.peer, hash))).rejects.toThrow("200 ms");
  });
});

describe("limits", () => {
  it("a peer sends eight chunks at a time, and the others wait in order for a second", () => {
    const clock = new HandClock();
    const turns = new Semaphore(clock);
    const ends = new Map<number, Release | undefined>();
    for (let n = 0; n < 10; n++) turns.take((end) => ends.set(n, end));
    expect(ends.size).toBe(8);
    ends.get(0)?.();
    ends.get(0)?.();
    expect([ends.has(8), ends.has(9)]).toEqual([true, false]);
    clock.pass(1_000);
    expect([...ends].at(-1)).toEqual([9, undefined]);
  });

  it("transfers share the rate, and an idle hour saves up only a tenth of a second", async () => {
    const clock = new HandClock();
    const meter = new Meter(1_000, clock);
    clock.pass(3_600_000);
    expect(meter.pass(100)).toBeUndefined();
    let passed = 0;
    for (let n = 0; n < 30; n++) void meter.pass(100)?.then(() => (passed += 100));
    clock.pass(2_000);
    await Promise.resolve();
    expect(passed).toBe(2_000);
  });

  it("lists of chunks survive the wire, wherever it cuts them", async () => {
    const lists = fc.uniqueArray(fc.nat(4_095));
    const survives = fc.property(lists, fc.nat(20), async (chunks, cut) => {
      expect(decodeWant(encodeWant(chunks), 4_096)).toEqual(chunks.toSorted((a, b) => a - b));
      const wire = encodeChunks(chunks);
      const read = decodeChunks(Readable.from([wire.subarray(0, cut), wire.subarray(cut)]));
      expect((await Readable.from(read).toArray()).flat()).toEqual(chunks);
    });
    await fc.assert(survives);
  });
});
