// A task's fan-out fills the master's disk or the database. The worker has one place for that task and its jobs.

import { randomBytes } from "node:crypto";
import { join } from "node:path";
import { createWorker, defineTask } from "skein/worker";
import { expect, test } from "vitest";
import { mayMount, smallDisk } from "../faults/tools.ts";
import { hasPostgres, Postgres } from "../tools/postgres.ts";
import { ProcessCluster } from "./process-cluster.ts";

const patient = { timeout: 90_000 };

test.skipIf(!mayMount)(
  "a backlog that fills the disk harms no other work (needs root)",
  async () => {
    await using disk = smallDisk(600);
    const dir = disk?.path ?? "";
    await using cluster = await ProcessCluster.start({ workers: 0, dir: join(dir, "data") });
    await expectNoHarm(cluster, 1_500);
  },
);

test.skipIf(!hasPostgres())("nor does one that fills the database (needs PostgreSQL)", async () => {
  await using postgres = await Postgres.start();
  const options = { journal: postgres.journalUrl(), masterArgs: ["--database-max", "64MiB"] };
  await using cluster = await ProcessCluster.start({ workers: 0, ...options });
  await expectNoHarm(cluster, 400);
});

async function expectNoHarm(cluster: ProcessCluster, mails: number): Promise<void> {
  await using skein = await cluster.connect();
  await using worker = createWorker({ app: "shop", url: cluster.url, token: cluster.token });
  const { jobs } = worker;
  const ledger: string[] = [];
  const provider = Promise.withResolvers<void>();
  const people = Array.from({ length: mails }, (_, n) => `person ${n}`);
  const mailTo = (to: string) => ({ to, text: randomBytes(50_000).toString("base64") });
  const note = (what: string) => void ledger.push(what);
  const mail = async ({ to }: { to: string }) => provider.promise.then(() => note(to));
  const fanOut = async () => {
    await jobs.enqueueMany(people.map((to) => ({ task: "mail", input: mailTo(to) })));
  };
  const decline = () => Promise.reject(new Error("declined"));
  const once = { retry: { attempts: 1 } };
  worker
    .handle(defineTask({ name: "mail", run: mail }))
    .handle(defineTask({ name: "campaign", ...once, run: (_, ctx) => ctx.step("send", fanOut) }))
    .handle(
      defineTask({ name: "pay", queue: "pay", ...once, run: decline, undo: () => note("undo") }),
    )
    .handle(defineTask({ name: "alert", queue: "pay", run: () => note("hook") }));
  worker.setConcurrency({ queue: "default" }, 1);
  await worker.start();
  await skein.client.setHook("failures", { on: ["job.failed"], for: ["pay"], task: "alert" });

  const { jobId } = await jobs.enqueue("campaign", null, { id: "1" });
  const why = async () => (await skein.client.why(jobId, 0)).verdict;
  await expect.poll(why, patient).toContain("has released its capacity");
  await expect(jobs.enqueue("mail", mailTo("late"), { callTimeout: "3s" })).rejects.toMatchObject({
    code: "journal_full",
  });
  await jobs.enqueue("pay", null);
  await expect.poll(() => ledger.toSorted(), patient).toEqual(["hook", "undo"]);

  provider.resolve();
  await jobs.job("campaign", "1").result(patient);
  await expect
    .poll(() => skein.client.status(), patient)
    .toMatchObject({ jobs: { unfinished: 0 } });
  expect(ledger.toSorted()).toEqual(["hook", "undo", ...people].toSorted());
  await jobs.enqueue("mail", mailTo("next"), { callTimeout: "90s" });
  expect(cluster.errors).toEqual([]);
}
