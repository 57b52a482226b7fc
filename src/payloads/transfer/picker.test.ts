import { describe, expect, it } from "vitest";
import { leastSent, Picker, type ChunkRequest, type PeerKind } from "./picker.ts";
import { Swarm } from "./swarm.fixture.ts";

function pickerOf(chunks: number, peers: Record<string, PeerKind | number[]>) {
  const picker = new Picker(chunks, () => 0);
  for (const [id, has] of Object.entries(peers)) {
    picker.setPeer(id, Array.isArray(has) ? "partial" : has);
    if (Array.isArray(has)) picker.peerGained(id, has);
  }
  const asks = (now = 0, downloads = 1): ChunkRequest[] => {
    const ask = picker.next(now, downloads);
    return ask ? [ask, ...asks(now, downloads)] : [];
  };
  return { picker, asks };
}

const shown = (asks: readonly ChunkRequest[]) =>
  asks.map(({ peer, chunks }) => `${peer} ${chunks.join()}`);

describe("a reader", () => {
  it("takes the rarest chunk first, and lets the source choose among those that nobody has", () => {
    const { asks } = pickerOf(5, { a: [0, 2, 99], b: [0], source: "complete" });
    expect(shown(asks())).toEqual(["a 2", "b 0", "source 1,3,4"]);
    const sent = Uint32Array.of(0, 1, 0, 0, 0);
    expect([0, 1, 2].map(() => leastSent(sent, [1, 3, 4]))).toEqual([3, 4, 1]);
  });

  it("does not leave a common chunk to the end, where all after it would still need hashing", () => {
    const { asks } = pickerOf(99, { a: [0, 98], b: [0] });
    expect(shown(asks())).toEqual(["a 0", "a 98"]);
  });

  it("has at most 16 requests open, and at most 8 at one peer", () => {
    const many = Array.from({ length: 10 }, (_, n) => [n, "complete"] as const);
    expect(pickerOf(99, Object.fromEntries(many)).asks()).toHaveLength(16);
    expect(pickerOf(99, { a: "complete" }).asks()).toHaveLength(8);
  });

  it("has two requests open when many downloads share the worker, and late ones do not count", () => {
    const { asks } = pickerOf(99, { a: "complete", b: "complete", c: "complete" });
    expect([asks(0, 32), asks(2_000, 32)].map(shown)).toEqual([
      ["a 0", "b 1"],
      ["c 0", "c 1"],
    ]);
  });

  it("asks a master only when a worker's chunk is late, and then drops the slower request", () => {
    const { picker, asks } = pickerOf(1, { master: "master", a: "complete" });
    const [first, early, second] = [asks(), asks(1_999), asks(2_000)];
    expect([first, early, second].map(shown)).toEqual([["a 0"], [], ["master 0"]]);
    expect(second.flatMap((ask) => picker.ended(ask, "arrived", 2_001))).toEqual(first);
    expect(picker.isDone).toBe(true);
  });

  it("waits four times as long as usual on a slow network", () => {
    const { picker, asks } = pickerOf(2, { a: "complete", b: "complete" });
    for (const ask of asks().slice(0, 1)) picker.ended(ask, "arrived", 1_500);
    expect([asks(5_999), asks(6_000)].map(shown)).toEqual([[], ["a 1"]]);
  });

  it("asks a failing peer less and less often, but never gives it up", () => {
    const { picker, asks } = pickerOf(99, { a: "complete" });
    const times = new Set<number>();
    for (let now = 0; now < 17_000; now += 100) {
      for (const ask of asks(now)) {
        picker.ended(ask, "failed", now);
        times.add(now);
      }
    }
    expect([...times]).toEqual([0, 100, 300, 700, 1_500, 3_100, 6_300, 11_300, 16_300]);
  });

  it("reaches a new peer although all its requests hang at silent ones", () => {
    const many = Array.from({ length: 8 }, (_, n) => [n, "complete"] as const);
    const { picker, asks } = pickerOf(99, Object.fromEntries(many));
    const hanging = asks();
    picker.setPeer("new", "complete");
    for (const ask of hanging) picker.ended(ask, "failed", 10_000);
    expect(shown(asks(10_000))).toEqual(["new 0", "new 1"]);
  });
});

describe("a swarm of 16 readers, in virtual time", () => {
  const plan = { readers: 16, chunks: 256 };
  const calm = new Swarm(plan).run();

  it("takes little longer than one transfer, and about one copy leaves the source", () => {
    expect(calm.time).toBeGreaterThan(1);
    expect(calm.time).toBeLessThan(1.25);
    expect(calm.copies).toBeLessThan(1.2);
  });

  it.each([{ dying: 3 }, { slow: 1 }])("takes at most 1.2 times as long with %o", (fault) => {
    expect(new Swarm({ ...plan, ...fault }).run().time).toBeLessThan(1.2 * calm.time);
  });
});
