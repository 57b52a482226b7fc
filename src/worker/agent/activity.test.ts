import { describe, expect, test } from "vitest";
import { jobOf, namesIn, rangeOf, startOf, World } from "./agent.fixture.ts";

class Watched extends World {
  constructor(perSlot: number | undefined, input?: string) {
    super({ amounts: { cpu: 2_000 } });
    this.lead(1);
    const range = { ...rangeOf(1, 0, 1), ...(input && { inputs: Buffer.from(`${input}\n`) }) };
    this.deliver(1, startOf(1, [{ ...jobOf(1), ...(perSlot && { perSlot }) }], range));
    this.turn();
    this.slots[0]?.begin();
  }

  lead(term: number): void {
    this.deliver(term, { kind: "lead", term }, { kind: "verdict", term, kill: [], recorded: 0 });
  }

  /** The attempts that the leader is told of in the next period. */
  nextActive(): string[] {
    this.sent.length = 0;
    this.clock.pass(5_000);
    return this.sent.flatMap(({ message }) =>
      message.kind === "progress" ? namesIn(message.active ?? []) : [],
    );
  }
}

describe.for([
  ["its own process", undefined],
  ["a shared slot", 4],
] as const)("an attempt in %s", ([, perSlot]) => {
  test("is listed once for each period in which it has shown progress", () => {
    const world = new Watched(perSlot);
    expect(world.nextActive()).toEqual([]);
    world.slots[0]?.works();
    world.slots[0]?.works();
    expect([world.nextActive(), world.nextActive()]).toEqual([["1/0#1"], []]);
  });

  test("is not listed once it has ended", () => {
    const world = new Watched(perSlot);
    world.slots[0]?.works();
    world.slots[0]?.finish();
    expect(world.nextActive()).toEqual([]);
  });

  test("keeps its progress for the next leader", () => {
    const world = new Watched(perSlot);
    world.agent.closed(1);
    world.slots[0]?.works();
    world.clock.pass(60_000);
    world.lead(2);
    expect(world.nextActive()).toEqual(["1/0#1"]);
  });

  test("progresses with the worker's transfers only while it waits for one", () => {
    const world = new Watched(perSlot);
    world.slots[0]?.transfers(true);
    expect(world.nextActive()).toEqual([]);
    world.areTransfersAdvancing = true;
    expect(world.nextActive()).toEqual(["1/0#1"]);
    world.slots[0]?.transfers(false);
    expect(world.nextActive()).toEqual([]);
  });

  test("progresses while its stored input is being fetched", () => {
    const world = new Watched(perSlot, `@{"stored":{"hash":"${"a".repeat(64)}","size":9}}`);
    expect([world.starts, world.nextActive()]).toEqual([[], []]);
    world.areTransfersAdvancing = true;
    expect(world.nextActive()).toEqual(["1/0#1"]);
  });
});
