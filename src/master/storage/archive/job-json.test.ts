import { expect, test } from "vitest";
import { Cluster } from "../../../core/cluster.fixture.ts";
import { wholeSpec } from "../../../core/jobs/kinds.ts";
import { feedArchive } from "../../deciding/feed.ts";
import type { ArchiveEvent } from "./archive.ts";
import { decodeJob, encodeJob } from "./job-json.ts";

// These bytes are in users' archives. A new field must be optional for readers, because old rows lack it.
const fixed =
  '"task":"noop","kind":"function","queue":"q","priority":0,"labels":{"team":"film"},' +
  '"namespace":"default","by":"test","parent":null,"retryOf":null,"after":[],"tasks":2,"open":false,';
const created =
  `{"id":"0000000000000001","number":1,"state":"waiting","reason":null,${fixed}` +
  '"counts":{"waiting":0,"ready":2,"backoff":0,"assigned":0,"succeeded":0,"failed":0,"cancelled":0},' +
  '"attempts":0,"attemptsLost":0,"runMs":0,"created":"2023-11-14T22:13:21.000Z",' +
  '"started":null,"ended":null,"retired":false';
const ended =
  `{"id":"0000000000000001","number":1,"state":"cancelled","reason":"it was cancelled by a user",${fixed}` +
  '"counts":{"waiting":0,"ready":0,"backoff":0,"assigned":0,"succeeded":1,"failed":0,"cancelled":1},' +
  '"attempts":2,"attemptsLost":0,"runMs":1000,"created":"2023-11-14T22:13:21.000Z",' +
  '"started":"2023-11-14T22:13:22.000Z","ended":"2023-11-14T22:13:23.000Z","retired":false';

test("a job is read with the same JSON as in 0.1.0, when it is created and when it ends", () => {
  const cluster = new Cluster();
  const job = cluster.submit({ tasks: 2, spec: { labels: { team: "film" } } });
  const spec = `,"spec":${JSON.stringify(wholeSpec(job))}}`;
  expect(storedBy(cluster)).toEqual([created + spec]);
  cluster.wait(1_000);
  const worker = cluster.worker("w");
  cluster.wait(1_000);
  cluster.report(worker, job, [{ task: 0 }]);
  cluster.ask({ kind: "cancelJob", job: job.number, reason: "cancelled" });
  expect(storedBy(cluster)).toEqual([ended + spec]);
});

test("a job's own fields come back in its spec", () => {
  const cluster = new Cluster();
  const concurrency = { key: "customer:7", limit: 2 };
  const job = cluster.submit({
    tasks: 1,
    spec: { concurrency, delayMs: 5_000, retryOf: "0123456789abcdef" },
  });
  expect(decodeJob(storedBy(cluster)[0] ?? "").spec).toEqual(wholeSpec(job));
});

test("a row from before jobs had a reason is read with a reason of null", () => {
  const old = `${created.replace('"reason":null,', "")}}`;
  expect(decodeJob(old)).toEqual(JSON.parse(`${created}}`));
});

/** The job JSON that the last turn sends to the archive. */
function storedBy({ state, effects }: Cluster): string[] {
  const events: ArchiveEvent[] = [];
  feedArchive(
    state,
    { index: 1, wall: 0, effects },
    { add: (_index, _wall, added) => events.push(...added) },
  );
  return events.flatMap((event) =>
    event.kind === "job" || event.kind === "jobEnded" ? [encodeJob(event.job, event.facts)] : [],
  );
}
