// Two short rounds on real clusters. All of them, at full length: npm run incidents
import { expect, test } from "vitest";
import type { Fault } from "./fault.ts";
import { development } from "./halves.ts";
import { playRound } from "./round.ts";
import { score } from "./score.ts";

const options = { seed: "test", hurryMs: 1_000 };
const setup = { masters: 1, workers: 1 };

test("a round kills the only master, and the report names it", async () => {
  const fault = development.find(({ name }) => name === "only-master-killed");
  if (!fault) throw new Error("the fault is gone");
  const played = await playRound({ ...fault, setup }, options);
  expect(score(played)).toMatchObject({ faults: 1, found: 1 });
});

test("a round whose fault has no effect proves nothing", async () => {
  const harmless: Fault = {
    ...{ name: "harmless", family: "leader", text: "nothing is done", setup },
    strike: ({ hold, probes }) => hold({ cause: [], shows: () => probes.mastersDead() }),
  };
  await expect(playRound(harmless, options)).rejects.toThrow("the fault had no effect");
});
