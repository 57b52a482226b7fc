import { expect, test } from "vitest";
import { HostedCluster } from "../../../core/hosted/hosted.fixture.ts";
import { pastLimits } from "../../../protocol/limits/past.ts";
import { endReasons } from "../../../protocol/model.ts";
import { checkOverdue } from "./check-overdue.ts";

test("the overdue attempts of a task are one warning, which pages when the oldest passes its queue's bound", () => {
  const cluster = new HostedCluster();
  const worker = cluster.workerOf(cluster.host());
  const jobs = cluster.enqueue("send", 2);
  const alertsAfter = (ms: number) => {
    const common = { worker, task: 0, attempt: 1, reason: endReasons.runTimeout.code };
    const all = jobs.map((job, i) => ({ ...common, job, ms: i === 0 ? 30_000 : ms }));
    return checkOverdue(cluster.state, all);
  };
  const identity = { name: "AbortIgnored", about: "send" };
  const text = expect.stringContaining("2 attempts");
  expect(alertsAfter(120_000)).toMatchObject([{ level: "warn", text, ...identity }]);
  expect(alertsAfter(pastLimits.stallAfterMs)).toMatchObject([{ level: "bad" }]);
  cluster.setQueue({ stallAfterMs: 120_000 }, null, "mail");
  expect(alertsAfter(120_000)).toMatchObject([{ level: "bad" }]);
});
