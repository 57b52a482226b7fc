import { describe, expect, test, vi } from "vitest";
import { blob, BlobWorld, block, peer } from "./blobs.fixture.ts";
import type { BlobsOptions } from "./blobs.ts";

function following(options: Partial<BlobsOptions> = {}) {
  const world = new BlobWorld(options);
  world.follow(1);
  const { blobs } = world;
  const free = (n: number, ...all: number[]) =>
    blobs.obey(1, { kind: "free", term: 1, n, hashes: block(...all) });
  const secure = (term: number, n: number) =>
    blobs.obey(term, { kind: "secured", term, n, hashes: block(1) });
  const fetch = (n: number, copy: boolean) =>
    blobs.obey(1, { kind: "fetch", term: 1, ...blob(n), peers: [peer("w2")], copy });
  return { world, blobs, free, secure, fetch, done: vi.fn<(end: unknown) => void>() };
}

describe("results", () => {
  test("each new leader is told of a claim, and only its answer counts, once", () => {
    const { world, blobs, secure, done } = following();
    blobs.claim(blob(1), false, done);
    expect(world.follow(2)).toEqual(["made 1", "made 1", "have [1] seen 0", "last"]);
    secure(1, 1);
    expect(done).not.toHaveBeenCalled();
    secure(2, 1);
    secure(2, 1);
    expect(done.mock.calls).toEqual([["secured"]]);
  });

  test("the answer for a scratch result does not secure the same bytes of another job", () => {
    const { blobs, secure, done } = following();
    blobs.claim(blob(1), true);
    blobs.claim(blob(1), false, done);
    secure(1, 1);
    expect(done).not.toHaveBeenCalled();
    secure(1, 2);
    expect(done).toHaveBeenCalledWith("secured");
  });

  test("a blob is released with its last claim", () => {
    const { world, blobs } = following();
    const [first, second] = [blobs.claim(blob(1), false), blobs.claim(blob(1), false)];
    first();
    first();
    expect(world.take()).toEqual(["made 1", "made 1"]);
    second();
    expect(world.take()).toEqual(["release 1"]);
  });

  test("a result stops waiting when it is lost, or when a new leader declines the offer", () => {
    const { world, blobs, done } = following();
    for (const n of [1, 2]) blobs.claim(blob(n), false, done);
    blobs.lost([blob(1).hash]);
    expect(world.take()).toContain("gone 1");
    expect(world.follow(2, false)).not.toContain("made 1");
    expect(done.mock.calls).toEqual([["lost"], ["declined"]]);
    blobs.obey(2, { kind: "dataOn", term: 2 });
    expect(blobs.isOn).toBe(true);
  });
});

describe("deleting (B6)", () => {
  const found = [blob(1), blob(2), blob(3)];

  test("what a result names or a task reads stays, and the answer says so", () => {
    const { world, blobs, free, done } = following({ found });
    blobs.claim(blob(1), false);
    const release = blobs.need(blob(2), undefined, done);
    free(1, 1, 2, 3);
    expect(world.take()).toEqual(["made 1", "remove 3", "have [1,2] seen 1"]);
    release();
    free(2, 2, 3);
    expect(world.take()).toEqual(["remove 2", "have [] seen 2"]);
  });

  test("an old leader deletes nothing, and the numbers start again for the new one", () => {
    const { world, free } = following({ found });
    free(7, 3);
    expect(world.follow(2).slice(-2)).toEqual(["have [1,2] seen 0", "last"]);
    free(8, 1);
    expect(world.take()).toEqual([]);
  });

  test("a full worker offers the least recently used first, and asks again without an answer", () => {
    const { world, blobs, done } = following({ found, bytesMax: 300 });
    blobs.need(blob(1), undefined, done)();
    world.pass(6);
    expect(world.take()).toEqual(["spare 2,3,1", "spare 2,3,1"]);
  });

  test("blobs that must stay do not hide newer ones", () => {
    const many = Array.from({ length: 1_001 }, (_, n) => blob(n));
    const { world } = following({ found: many, bytesMax: 100_100 });
    world.pass(2);
    expect(world.take()[1]).toBe("spare 1000");
  });

  test("a worker that keeps no blobs reads through the leader, and clears its own cache", () => {
    const { world, blobs, done } = following({ bytesMax: 0 });
    const release = blobs.need(blob(1), undefined, done);
    blobs.stored(blob(1));
    world.pass(100);
    release();
    world.pass(59);
    expect(world.take()).toEqual(["fetch 1", "from leader"]);
    world.pass(1);
    expect(world.take()).toEqual(["remove 1"]);
  });

  test("a nearly full disk stops tasks only on a worker that has blobs", () => {
    const { world, blobs } = following();
    world.disk = { size: 1e9, free: 1e6 };
    world.pass(1);
    expect(blobs.stopsTasks).toBe(false);
    blobs.stored(blob(1));
    expect(blobs.stopsTasks).toBe(true);
  });
});

describe("fetching", () => {
  test("tasks and orders share one transfer, and a late answer starts none", () => {
    const { world, blobs, fetch, done } = following();
    const cancel = blobs.need(blob(1), undefined, () => expect.unreachable());
    blobs.need(blob(1), undefined, done);
    cancel();
    fetch(1, true);
    fetch(2, false);
    blobs.stored(blob(1));
    expect(world.take()).toEqual(["fetch 1", "seek 1", "from w2", "have [1] seen 0"]);
    expect(done.mock.calls).toEqual([[{ kind: "here" }]]);
  });

  test("an order is answered if the blob is here or does not fit, and obeyed after a free", () => {
    const { world, fetch, free } = following({ found: [blob(1)], bytesMax: 200 });
    fetch(1, true);
    fetch(2, true);
    expect(world.take()).toEqual(["have [1] seen 0", "gone 2"]);
    free(1, 1);
    fetch(1, true);
    expect(world.take().slice(-2)).toEqual(["fetch 1", "from w2"]);
  });

  test("it seeks every 5 s and gives up after 10 s, not counting time without a leader (B10)", () => {
    const { world, blobs, done } = following();
    blobs.need(blob(1), undefined, done);
    blobs.end();
    world.pass(60);
    expect(world.follow(2).at(-1)).toBe("seek 1");
    world.pass(9);
    expect(world.take()).toEqual(["seek 1"]);
    world.pass(1);
    expect([world.take(), done.mock.calls]).toEqual([["gone 1"], [[{ kind: "away" }]]]);
    expect(world.transfers.size).toBe(0);
  });

  test("the time in which the leader is silent does not count either", () => {
    const { world, blobs, done } = following();
    blobs.need(blob(1), undefined, done);
    blobs.setLeaderSilent(true);
    world.pass(14);
    blobs.setLeaderSilent(false);
    world.pass(9);
    expect(done).not.toHaveBeenCalled();
    world.pass(1);
    expect(done.mock.calls).toEqual([[{ kind: "away" }]]);
  });

  test("an input waits for room for all of it, and running transfers keep theirs (B7)", () => {
    const { world, blobs, free, done } = following({ found: [blob(1)], bytesMax: 150 });
    blobs.need(blob(2), undefined, () => {});
    blobs.need(blob(3), undefined, done);
    expect(world.take()).toEqual(["spare 1"]);
    free(1, 1);
    expect(world.take().slice(2)).toEqual(["fetch 2", "seek 2"]);
    blobs.stored(blob(2));
    world.pass(10);
    expect(done.mock.calls).toEqual([[{ kind: "no room" }]]);
  });

  test("a question about a size waits for its answer, or for the end of the session", () => {
    const { world, blobs, fetch, done } = following();
    for (const n of [1, 2]) blobs.askSize(blob(n).hash, done);
    world.pass(2);
    fetch(1, false);
    blobs.end();
    expect(done.mock.calls).toEqual([[100], [0]]);
  });

  test("an input with a thousand blobs fetches a few at a time", () => {
    const { world, blobs, done } = following();
    for (let n = 0; n < 1_000; n++) blobs.need(blob(n), undefined, done);
    for (let n = 0; n < 1_000; n++) {
      expect(world.transfers.size).toBe(Math.min(32, 1_000 - n));
      blobs.stored(blob(n));
    }
    expect(done).toHaveBeenCalledTimes(1_000);
  });
});
