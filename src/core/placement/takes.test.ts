import { expect, test } from "vitest";
import type { Takes } from "../../protocol/model/workers.ts";
import { Cluster } from "../cluster.fixture.ts";
import { stuckTasks } from "../explain/stuck.ts";

/** Jobs with the same needs wait, and then a worker with room for all joins. */
function joinWith(takes: Takes) {
  const cluster = new Cluster();
  const specs = [{ queue: "film" }, { queue: "mail" }, { priority: 5 }, { priority: 20 }];
  const jobs = specs.map((spec) => cluster.submit({ spec }));
  cluster.worker("w", { cpu: 8_000 }, { takes });
  const stuck = stuckTasks(cluster.state, new Map()).reduce((sum, { tasks }) => sum + tasks, 0);
  const letters = jobs.map((job) => cluster.letters(job)).join("");
  return { cluster, letters, stuck, whys: jobs.map((job) => cluster.why(job)) };
}

test("a worker that names queues takes only their jobs, and the others wait for another worker", () => {
  const { cluster, letters, stuck, whys } = joinWith({ queues: ["mail"] });
  expect([letters, stuck]).toEqual(["rarr", 3]);
  expect(whys[0]).toBe("No worker in the cluster can run it. w: accepts only queue mail.");
  expect(cluster.workerOf(cluster.worker("any", { cpu: 8_000 })).activeCount).toBe(3);
});

test("a worker with a range of priorities skips the jobs below and above it", () => {
  const { letters, whys } = joinWith({ priorityMin: 5, priorityMax: 10 });
  expect(letters).toBe("rrar");
  expect([whys[0], whys[3]].join()).toMatch(
    /does not accept priorities below 5.*does not accept priorities above 10/,
  );
});
