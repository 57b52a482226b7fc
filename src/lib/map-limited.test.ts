import { setImmediate as nextTurn } from "node:timers/promises";
import { expect, test } from "vitest";
import { mapLimited } from "./map-limited.ts";

test("values keep the order of their items, and no more than the limit run at once", async () => {
  let [running, runningMax] = [0, 0];
  const double = async (turns: number) => {
    runningMax = Math.max(runningMax, ++running);
    for (let turn = 0; turn < turns; turn++) await nextTurn();
    running--;
    return 2 * turns;
  };
  expect(await mapLimited([5, 1, 3, 2], double, 2)).toEqual([10, 2, 6, 4]);
  expect(runningMax).toBe(2);
});

test("a failure starts nothing more, and is thrown when the running operations have ended", async () => {
  const ended: string[] = [];
  const run = async (name: string) => {
    if (name === "bad") throw new Error("failed");
    await nextTurn();
    ended.push(name);
  };
  await expect(mapLimited(["running", "bad", "waiting"], run, 2)).rejects.toThrow("failed");
  expect(ended).toEqual(["running"]);
});
