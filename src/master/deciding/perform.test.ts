import { expect, it } from "vitest";
import { createState } from "../../core/state.ts";
import { createLog } from "../../lib/log.ts";
import { noBatch } from "./loop/loop-ports.ts";
import { perform, type PerformingParts } from "./perform.ts";

it("logs what the journal's engine says anew after a trim, once", async () => {
  const lines: string[] = [];
  const state = createState("journal");
  let notes = ["A member is old."];
  const journal = {
    get notes() {
      return notes;
    },
    async trim(below: number) {
      notes = ["A member is old.", ...(below < 10 ? ["Nothing was freed."] : [])];
    },
  };
  const master = {
    journal,
    log: createLog({ write: (line) => void lines.push(line) }),
    loop: { leads: true, peek: (select: (seen: typeof state) => void) => select(state) },
    leadership: { applied() {} },
    sessions: { perform() {} },
  } as unknown as PerformingParts;
  const halts: Error[] = [];
  for (const below of [5, 6, 10, 11]) {
    const effects = [{ kind: "trim", below } as const];
    perform(master, { ...noBatch, index: below, wall: 0, effects }, (why) => void halts.push(why));
    await new Promise((resolve) => setImmediate(resolve));
  }
  expect(lines).toHaveLength(1);
  expect(lines[0]).toContain("Nothing was freed.");
  expect(halts).toEqual([]);
});
