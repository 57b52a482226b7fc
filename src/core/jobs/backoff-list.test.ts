import { expect, test } from "vitest";
import { endReasons } from "../../protocol/model.ts";
import { backoffWith, defaultBackoff } from "../../protocol/model/backoff.ts";
import { appWorker, enqueue, manifestOf } from "../apps/apps.fixture.ts";
import { Cluster } from "../cluster.fixture.ts";
import { sinceOf } from "../columns.ts";

const backoff = backoffWith(defaultBackoff, { backoffListMs: [10, 600_000, 70] });
const retry = { attempts: 5, ...backoff, finalErrors: [] };
const manifest = manifestOf([{ name: "deliver", retry }]);

test.for([
  ["a definition's list", {}, [10, 600_000, 70, 70]],
  ["an enqueue's list", { backoffListMs: [0, 900_000] }, [0, 900_000, 900_000, 900_000]],
  ["a list and an enqueue's maximum", { backoffMaxMs: 50 }, [10, 50, 50, 50]],
  ["a list and an enqueue's delay", { backoffMs: 60_000 }, [60_000, 60_000, 60_000, 60_000]],
] as const)("with %s, a job waits exactly that long until its attempts are used up", (row) => {
  const [, given, expected] = row;
  const cluster = new Cluster();
  const worker = appWorker(cluster, "w", manifest);
  const job = enqueue(cluster, "deliver", { retry: given });
  const fail = () => cluster.report(worker, job, [{ task: 0, code: endReasons.error.code }]);
  const waits = expected.map(() => {
    fail();
    const ms = cluster.letters(job) === "b" ? sinceOf(job, 0) - cluster.time : 0;
    cluster.wait(ms);
    return ms;
  });
  fail();
  expect([waits, job.ended]).toEqual([expected, "failed"]);
});
