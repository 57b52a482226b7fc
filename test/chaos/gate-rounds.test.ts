// The gate's chaos rounds. The sweep runs every nemesis.
import { test } from "vitest";
import { hasPostgres } from "../tools/postgres.ts";
import { expectPromisesHold } from "./short-round.ts";

test("a killed or paused leader loses nothing and restarts no task (P1, P2, P3, P5, P6)", async () => {
  await expectPromisesHold({ seed: 1, nemeses: ["kill-leader", "pause-leader", "kill-masters"] });
});

test("a killed worker's tasks end once, elsewhere (P1, P2, P4, P6)", async () => {
  await expectPromisesHold({ seed: 2, nemeses: ["kill-worker", "kill-all"] });
});

test.skipIf(!hasPostgres())(
  "deleting every disk loses nothing on PostgreSQL (P1, P2, P5; needs PostgreSQL)",
  async () => {
    await expectPromisesHold({
      seed: 6,
      engine: "postgres",
      masters: 2,
      nemeses: ["pause-leader", "delete-all"],
    });
  },
);
