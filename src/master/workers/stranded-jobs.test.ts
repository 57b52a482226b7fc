import { expect, test, vi } from "vitest";
import { appWorker, enqueue, manifestOf } from "../../core/apps/apps.fixture.ts";
import { Cluster } from "../../core/cluster.fixture.ts";
import { StrandedJobs } from "./stranded-jobs.ts";

test("a hosted worker is warned once about a renamed task's jobs, after their last worker has gone", () => {
  const cluster = new Cluster();
  const hosted = { amounts: {}, hosted: { queues: {}, tasks: {} } };
  const send = vi.fn(() => true);
  const stranded = new StrandedJobs(send);
  const warningsAt = (...seconds: number[]) => {
    send.mockClear();
    for (const second of seconds) stranded.poll(cluster.state, second * 1_000);
    return send.mock.calls;
  };
  const first = appWorker(cluster, "w1", manifestOf(["welcome", "idle"], "v1"), hosted);
  enqueue(cluster, "welcome", { delayMs: 86_400_000 });
  const second = appWorker(cluster, "w2", manifestOf(["greet"], "v2"), hosted);
  appWorker(cluster, "other", manifestOf(["pay"], "v1", "bank"), hosted);
  expect(warningsAt(0, 60)).toEqual([]);

  appWorker(cluster, "w1", manifestOf(["greet"], "v2"), hosted);
  expect(warningsAt(61, 70)).toEqual([]);
  const message = expect.stringContaining("task welcome, which has 1 unfinished job.");
  const to = (worker: number) => [worker, { kind: "warning", message }];
  send.mockReturnValueOnce(false);
  expect(warningsAt(71)).toEqual([to(first), to(second)]);
  expect(warningsAt(72, 500), "only the one that had no session").toEqual([to(first)]);
});
