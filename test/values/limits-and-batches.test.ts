// Limits and batches between a real worker and a real leader, which must agree on what passes between them (S19, R10).

import { expect, test } from "vitest";
import type { Producer } from "../../src/producer/index.ts";
import { defineLimit, defineTask, type TaskContext } from "../../src/sdk/index.ts";
import { startHosted } from "./hosted.ts";

const domain = defineLimit({ name: "domain", rate: "100/1s", per: "key" });
const uses = [{ limit: domain, key: { from: "domain" } }] as const;
const batch = { size: 2, wait: 0, key: { from: "domain" } } as const;

interface Mail {
  readonly domain: string;
}

function told({ domain: key }: Mail, ctx: Pick<TaskContext, "retryAfter">): Error {
  return ctx.retryAfter("1h", { pause: { limit: domain, key } });
}

test.each([
  [
    "a task throws",
    defineTask({ name: "send", uses, run: (mail: Mail, ctx) => Promise.reject(told(mail, ctx)) }),
  ],
  [
    "a batch throws",
    defineTask({
      name: "send",
      uses,
      batch,
      run: (mails: Mail[], ctx) => Promise.reject(told(mails[0] as Mail, ctx)),
    }),
  ],
  [
    "a batch returns for an input",
    defineTask({
      name: "send",
      uses,
      batch,
      run: (mails: Mail[], ctx) => mails.map((mail) => told(mail, ctx)),
    }),
  ],
])("a retryAfter that %s pauses its key of the limit, and no other", async (_, send) => {
  const other = defineTask({ name: "other", uses, run: (mail: Mail) => mail.domain });
  await using cluster = await startHosted([send, other]);
  const jobs = cluster.worker.jobs as Producer;
  await jobs.enqueue("send", { domain: "a.test" });
  const limits = async () => (await cluster.skein.client.limits()).items;
  await expect.poll(limits).toMatchObject([{ pauses: 1 }]);

  await jobs.enqueue("other", { domain: "a.test" }, { id: "a" });
  await jobs.enqueue("other", { domain: "b.test" }, { id: "b" });
  expect(await jobs.job("other", "b").result()).toBe("b.test");
  expect(await jobs.job("other", "a").view()).toMatchObject({ attempts: 0 });
});

test("a worker with two limits of one name does not start", async () => {
  const tasks = [1, 2].map((concurrency) => {
    const limit = defineLimit({ name: "api", concurrency });
    return defineTask({ name: `call${concurrency}`, uses: [limit], run() {} });
  });
  await expect(startHosted(tasks)).rejects.toThrow("different limits that are both named api");
});
