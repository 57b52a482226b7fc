import * as fc from "fast-check";
import { expect, test } from "vitest";
import { limits } from "../../protocol/limits.ts";
import { KnownAttempts } from "./known-attempts.ts";

const step = fc.record({
  adds: fc.boolean(),
  attempt: fc.constantFrom(1, 2),
  task: fc.constantFrom(0, 1, 16, 30, 31, 32, 33, 63, 64, limits.tasksPerJobMax - 1),
});

test("known attempts behave like a set, also at the edges of words", async () => {
  await fc.assert(
    fc.property(fc.array(step, { minLength: 100 }), (steps) => {
      const known = new KnownAttempts();
      const model = new Set<string>();
      for (const { adds, attempt, task } of steps) {
        const key = `${attempt}/${task}`;
        if (adds) {
          expect(known.add(attempt, task)).toBe(!model.has(key));
          model.add(key);
        } else {
          known.delete(attempt, task);
          model.delete(key);
        }
        expect(known.count).toBe(model.size);
      }
    }),
  );
});
