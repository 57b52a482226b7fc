// A short round of every nemesis (docs/internals/fault-tests.md). Long ones: npm run chaos -- --minutes 10
import { test } from "vitest";
import { findEtcd } from "../tools/find-etcd.ts";
import { hasPostgres } from "../tools/postgres.ts";
import { testSeed } from "../tools/seed.ts";
import { engineNemeses } from "./engine-nemeses.ts";
import { linkNemeses } from "./link-nemeses.ts";
import type { NemesisName } from "./nemeses.ts";
import { postgresNemeses } from "./postgres-nemeses.ts";
import { expectPromisesHold, namesOf } from "./short-round.ts";
import { whimsLibrary } from "./whims.ts";

test("masters killed, stopped, told to end and to step down: nothing is lost, doubled or restarted (P1, P2, P3, P5)", async () => {
  const nemeses: NemesisName[] = [
    "kill-leader",
    "kill-standby",
    "pause-leader",
    "kill-masters",
    "end-leader",
    "step-down",
    "pause-standby",
    "end-standby",
    "step-down-to",
  ];
  await expectPromisesHold({ seed: testSeed, nemeses });
});

test("workers killed, stopped and told to end, with the leader and with all: every task ends once, elsewhere (P1, P2, P4)", async () => {
  const some = ["kill-worker", "kill-leader-and-worker", "pause-worker", "end-worker", "kill-all"];
  await expectPromisesHold({ seed: testSeed + 1, nemeses: some as NemesisName[] });
});

test("masters, workers and standbys cut off from each other, also one way: every promise holds (P1 to P5)", async () => {
  await expectPromisesHold({ seed: testSeed + 2, nemeses: namesOf(linkNemeses) });
});

// whimsLibrary prints the reason for the skip.
test.skipIf(whimsLibrary() === undefined)(
  "slow disks, stalled disks and wrong clocks: every promise holds (P1 to P5; skipped without cc)",
  async () => {
    await expectPromisesHold({
      seed: testSeed + 3,
      nemeses: ["slow-disk", "stalled-disk", "clock-step"],
    });
  },
);

test.skipIf(findEtcd() === undefined)(
  "etcd members and leaders killed, stopped, moved and cut off: every promise holds (P1 to P5; skipped without etcd)",
  async () => {
    await expectPromisesHold({
      seed: testSeed + 4,
      engine: "etcd",
      nemeses: namesOf(engineNemeses),
    });
  },
);

test.skipIf(!hasPostgres())(
  "all disks deleted, and PostgreSQL crashed, cut off and replaced by its standby: every promise holds (P1 to P5; skipped without PostgreSQL)",
  async () => {
    const nemeses: NemesisName[] = [...namesOf(postgresNemeses), "pause-leader", "delete-all"];
    await expectPromisesHold({ seed: testSeed + 5, engine: "postgres", masters: 2, nemeses });
  },
);
