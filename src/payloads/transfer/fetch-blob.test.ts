import { readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, it } from "vitest";
import { blobFile } from "../blobs/blob-files.ts";
import { failOnce, flipBit, mib, sample } from "../blobs/blobs.fixture.ts";
import { blockBytes, sumsOf } from "../blobs/blocks.ts";
import { fetchSlice } from "./fetch-blob.ts";
import { startFake, startNode, until, type Reply } from "./peers.fixture.ts";
import { Traffic } from "./traffic.ts";
import { headerNames } from "./wire.ts";

const { bytes, hash, blob } = sample(20 * blockBytes);

/** A source that sends only some chunks, and is dead for all others. */
const sourceOf = (has: (chunk: number) => boolean, all = bytes) =>
  startFake(all, (response, chunk, start) =>
    has(start / blockBytes) ? response.end(chunk) : response.destroy(),
  );

describe("sizes", () => {
  it.each([false, true])("blobs around each limit arrive exactly (TLS: %s)", async (tls) => {
    const [source, reader] = [await startNode({ tls }), await startNode()];
    const sizes = [1, 65_536, blockBytes, mib].flatMap((size) => [size - 1, size, size + 1]);
    for (const size of sizes) {
      const one = sample(size);
      await reader.fetch(await source.store.put(one.bytes), [source.peer]).done;
      expect(readFileSync(blobFile(reader.dir, one.blob)).equals(one.bytes)).toBe(true);
    }
    const total = sizes.reduce((sum, size) => sum + size);
    expect([source.traffic.sent.bytes, reader.traffic.received.bytes]).toEqual([total, total]);
  });

  it("a slice has exactly its bytes, and only its blocks travel", async () => {
    const [source, reader] = [await startNode({ has: bytes }), await startNode()];
    const b = blockBytes;
    const cases = [
      [5, 5, 0],
      [0, 1, 1],
      [b - 1, b + 1, 2],
      [b, 7 * b, 6],
      [20 * b - 1, 30 * b, 1],
    ];
    for (const [start = 0, end = 0, blocks = 0] of cases) {
      const path = join(reader.root, String(start));
      const before = reader.traffic.received.bytes;
      await fetchSlice(reader, blob, [source.peer], { start, end, path }).done;
      expect(readFileSync(path).equals(bytes.subarray(start, end))).toBe(true);
      expect(reader.traffic.received.bytes - before).toBe(blocks * b);
    }
    expect(reader.store.list()).toEqual([]);
  });
});

describe("peers that come and go", () => {
  it("13 readers finish when 3 of 16 die during the transfer", async () => {
    const source = await startNode({ has: bytes, traffic: new Traffic(10 * mib) });
    const readers = await Promise.all(Array.from({ length: 16 }, () => startNode()));
    const fetches = readers.map((reader, at) => {
      const others = [...readers, ...readers].slice(at + 1, at + 10).map((one) => one.asReader);
      return reader.fetch(blob, [source.peer, ...others]);
    });
    await until(() => readers.some((reader) => reader.traffic.sent.bytes > 0));
    await Promise.all(readers.splice(0, 3).map((reader) => reader.die()));
    await Promise.all(fetches.slice(3).map(({ done }) => done));
    for (const reader of readers) expect(await reader.store.verify(hash)).toBe(true);
  });

  it("a reader waits when the only source dies at 10 %, and then fetches only the rest", async () => {
    const reader = await startNode();
    const dying = await sourceOf((chunk) => chunk < 2);
    const fetch = reader.fetch(blob, [dying.peer]);
    await until(() => fetch.progress().bytes === blob.size / 10 && fetch.progress().idleMs > 200);
    const back = await startNode({ has: bytes });
    fetch.addPeers([{ ...back.peer, id: dying.peer.id }]);
    await fetch.done;
    expect(fetch.progress()).toMatchObject({ bytes: blob.size, from: [dying.peer.id], idleMs: 0 });
    expect(reader.traffic.received.bytes).toBe(blob.size);
  });

  it("readers finish without the source when all chunks are out", async () => {
    const [a, b] = [await startNode(), await startNode()];
    const small = sample(8 * blockBytes);
    const ofA = a.fetch(small.blob, [(await sourceOf((n) => n < 4, small.bytes)).peer]);
    const ofB = b.fetch(small.blob, [(await sourceOf((n) => n >= 4, small.bytes)).peer]);
    await until(() => [ofA, ofB].every((one) => one.progress().bytes === 4 * blockBytes));
    ofA.addPeers([b.asReader]);
    ofB.addPeers([a.asReader]);
    await Promise.all([ofA.done, ofB.done]);
    for (const { store } of [a, b]) expect(await store.verify(small.hash)).toBe(true);
  });

  it("what a master sends in plain ranges goes on to a reader that asked earlier", async () => {
    const master = await startFake(bytes, (response, chunk) => {
      response.removeHeader(headerNames.sums);
      response.end(chunk);
    });
    const [first, second] = [await startNode(), await startNode()];
    const fetch = second.fetch(blob, [first.asReader]);
    await first.fetch(blob, [{ ...master.peer, master: true }]).done;
    await fetch.done;
    expect(new Set(master.asked)).toEqual(new Set([`/v1/payloads/${hash}`]));
    expect(await second.store.verify(hash)).toBe(true);
  });
});

describe("bad peers", () => {
  const faults: Record<string, Reply> = {
    "a wrong chunk": (response, chunk) => response.end(chunk.fill(0, 9, 19)),
    "half a chunk": (response, chunk) =>
      response.write(chunk.subarray(0, chunk.length / 2), () => response.destroy()),
    "another chunk with that one's sums": (response, _, start) => {
      const at = start === 0 ? blockBytes : 0;
      const other = bytes.subarray(at, at + blockBytes);
      response.setHeader(headerNames.sums, sumsOf(other, at).toString("base64")).end(other);
    },
    "too many bytes": (response) => response.setHeader("content-length", blob.size).end(bytes),
    "a range that nobody asked for": (response, chunk) =>
      response.setHeader("content-range", `bytes 1-${blockBytes}/${blob.size}`).end(chunk),
    "no HTTP": (response) => response.socket?.end("hello\n"),
    "only 503": (response) => response.writeHead(503, { "content-length": 0 }).end(),
    "nothing after 99 %": (response, chunk) => response.write(chunk.subarray(0, -2_000)),
  };

  it.each(Object.entries(faults))(
    "no byte is taken from a peer that sends %s",
    async (_, reply) => {
      const [good, reader] = [await startNode({ has: bytes }), await startNode()];
      const bad = await startFake(bytes, reply);
      const fetch = reader.fetch(blob, [bad.peer]);
      await until(() => bad.asked.length > 0);
      const part = reader.store.parts.get(hash);
      let chunks = 0;
      part?.watch({ gained: (some) => (chunks += some.length), ended() {} });
      fetch.addPeers([good.peer]);
      await fetch.done;
      expect([fetch.progress().from, chunks]).toEqual([[good.peer.id], 20]);
      expect(await reader.store.verify(hash)).toBe(true);
      // A second try would have fetched some chunks twice.
      expect(good.traffic.sent.bytes).toBe(blob.size);
    },
  );

  it("a peer that forges its sums costs time, and its bytes never count", async () => {
    const [good, reader] = [await startNode({ has: bytes }), await startNode()];
    const liar = await startFake(Buffer.alloc(blob.size), (response, chunk) => response.end(chunk));
    const fetch = reader.fetch(blob, [liar.peer, good.peer]);
    await fetch.done;
    expect(reader.traffic.received.bytes).toBeGreaterThanOrEqual(2 * blob.size);
    expect([reader.store.list(), reader.filesIn("incoming")]).toEqual([[blob], []]);
    expect(await reader.store.verify(hash)).toBe(true);
  });

  it("a peer finds a bit that flipped on its disk, and the reader goes elsewhere", async () => {
    const [bad, good] = [await startNode({ has: bytes }), await startNode({ has: bytes })];
    await flipBit(blobFile(bad.dir, blob), 3 * mib, "disk");
    const reader = await startNode();
    const fetch = reader.fetch(blob, [bad.peer]);
    await until(() => bad.lost.includes(hash));
    fetch.addPeers([good.peer]);
    await fetch.done;
    expect(await reader.store.verify(hash)).toBe(true);
  });
});

describe("the reader's own failure", () => {
  it.each([
    ["write", "ENOSPC", 10, "no_room"],
    ["sync", "EIO", 0, "internal"],
  ] as const)("a %s that fails with %s ends the fetch", async (method, fault, skipped, code) => {
    const [source, reader] = [await startNode({ has: bytes }), await startNode()];
    await failOnce(method, fault, skipped);
    await expect(reader.fetch(blob, [source.peer]).done).rejects.toHaveProperty("code", code);
    expect([reader.store.list(), reader.filesIn("incoming")]).toEqual([[], []]);
  });

  it("a fetch fails if its folder is deleted, and the next one works", async () => {
    const [source, reader] = [await startNode({ has: bytes }), await startNode()];
    const fetch = reader.fetch(blob, []);
    await until(() => reader.store.parts.has(hash));
    rmSync(reader.dir, { recursive: true });
    fetch.addPeers([source.peer]);
    await expect(fetch.done).rejects.toThrow("disk failed");
    await reader.fetch(blob, [source.peer]).done;
    expect(await reader.store.verify(hash)).toBe(true);
  });

  it("a cancelled fetch leaves nothing", async () => {
    const reader = await startNode();
    const fetch = reader.fetch(blob, [(await sourceOf((chunk) => chunk < 3)).peer]);
    await until(() => fetch.progress().bytes > 0);
    fetch.cancel();
    await expect(fetch.done).rejects.toThrow("cancelled");
    expect([reader.store.parts.size, reader.filesIn("incoming")]).toEqual([0, []]);
  });
});
