// One outage of a provider, and its recovery through the dashboard, the command line and the producer.

import { createWorker, defineTask } from "skein/worker";
import { expect, test } from "vitest";
import { skein } from "../faults/tools.ts";
import { chromiumFound, Dashboard, scrollsSideways, violations } from "./dashboard.fixture.ts";

/** The provider goes down after each charge, so the capture and the refund both fail. */
function shop() {
  const provider = { isDown: true, ledger: new Map<string, string>() };
  const call = (key: string, what: string, mayFail = true) => {
    if (provider.isDown && mayFail) throw new Error("The provider returned 503");
    provider.ledger.set(key, what);
  };
  const order = defineTask({
    name: "order",
    async run(id: string, ctx) {
      await ctx.step("charge", () => call(ctx.stepKey("charge"), `charge ${id}`, false));
      await ctx.step("capture", () => call(ctx.stepKey("capture"), `capture ${id}`));
    },
    undo: (id, ctx) => ctx.step("refund", () => call(ctx.stepKey("refund"), `refund ${id}`)),
    undoRetry: { attempts: 1 },
  });
  const mail = defineTask({
    name: "mail",
    async run(id: string, ctx) {
      await ctx.step("draft", () => call(ctx.stepKey("draft"), `draft ${id}`, false));
      await ctx.step("send", () => call(ctx.stepKey("send"), `send ${id}`));
    },
  });
  const effectsOf = (id: string) =>
    [...provider.ledger.values()].flatMap((one) =>
      one.endsWith(` ${id}`) ? one.split(" ")[0] : [],
    );
  return { provider, order, mail, effectsOf };
}

test.skipIf(chromiumFound === undefined)(
  "every tool recovers from an outage, and repeats no effect (skipped without Chromium)",
  async () => {
    await using dashboard = await Dashboard.open({ workers: 0 });
    const { cluster, client } = dashboard;
    const { provider, order, mail, effectsOf } = shop();
    const options = {
      app: "shop",
      url: cluster.url,
      token: cluster.token,
      callTimeout: "30s",
    } as const;
    await using worker = createWorker(options).handle(order).handle(mail);
    await worker.start();
    const { jobs } = worker;
    const stillFailed = async () => (await client.jobCounts({})).stillFailed;
    for (const queue of ["page", "shell", "code"]) {
      await jobs.enqueue("order", queue, { id: queue, queue });
      await jobs.enqueue("mail", `${queue}-mail`, { id: queue, queue });
    }
    await jobs.enqueue("order", "gone", { id: "gone", queue: "page" });
    await expect.poll(stillFailed).toBe(11);
    await jobs.job("order", "gone").cancel();
    await cluster.killMaster();
    await cluster.startMaster();

    const early = await skein(cluster, "job", "recover", "--filter", "queue:shell task:order");
    expect(early.stderr).toContain("Its retry has failed too.");
    provider.isDown = false;

    const page = await dashboard.page({ width: 390 });
    await page.goto(`${cluster.url}/jobs?filter=queue:page`);
    await page.getByRole("button", { name: /^Retry the jobs with/ }).click();
    await page.getByText("Would retry 2 undos, resume 1 job, skip 1 job.").waitFor();
    await page.getByLabel("Start the undone jobs over").check();
    await page.getByText("start 1 undone job over").waitFor();
    expect([await violations(page), await scrollsSideways(page)]).toEqual([[], false]);
    await page.getByRole("button", { name: "Retry 2 undos and 2 jobs" }).click();
    await page.getByText("2 undos succeeded, 1 undone job started over, 1 job resumed").waitFor();
    // The cancelled job has left the group, but its undo has not.
    expect(await page.getByRole("dialog").getByText("skipped").count()).toBe(0);

    const command = ["job", "recover", "--filter", "queue:shell", "--restart-undone"];
    expect((await skein(cluster, ...command)).stderr).toContain("1 undone job started over");
    expect((await skein(cluster, ...command)).stderr).toContain("No matching job needs a retry.");

    const recover = (dryRun: boolean) =>
      jobs.queue("code").recover({ restartUndone: true, dryRun });
    expect(await recover(true)).toMatchObject({ done: 2, undos: [{ outcome: "planned" }] });
    expect(await recover(false)).toMatchObject({ done: 2, undos: [{ outcome: "succeeded" }] });
    expect(await recover(false)).toEqual({ done: 0, refused: [], restarted: [], undos: [] });

    await expect
      .poll(async () => (await client.jobs({ filter: "state:unfinished" })).total)
      .toBe(0);
    for (const id of ["page", "shell", "code"]) {
      expect(effectsOf(id)).toEqual(["charge", "refund", "charge", "capture"]);
      expect(effectsOf(`${id}-mail`)).toEqual(["draft", "send"]);
    }
    expect(effectsOf("gone")).toEqual(["charge", "refund"]);
    expect((await skein(cluster, "job", "errors")).stderr).toBe(
      "No job needs a retry.\nLeft out 1 failed job that was then cancelled.\n",
    );
    await expect.poll(async () => (await client.appActivity({})).total.failing).toBe(0);
    await page.goto(`${cluster.url}/jobs`);
    await page.getByRole("button", { name: "failed 1", exact: true }).waitFor();
  },
  120_000,
);

test.skipIf(chromiumFound === undefined)(
  "retrying the errors of an outage repeats no declined payment (skipped without Chromium)",
  async () => {
    await using dashboard = await Dashboard.open({ workers: 0 });
    const { cluster, client } = dashboard;
    const calls: number[] = [];
    const pay = defineTask({
      name: "pay",
      run(order: number) {
        calls.push(order);
        throw new Error(`Order ${order} failed with status code ${order < 3 ? 402 : 503}`);
      },
    });
    const { url, token } = cluster;
    await using worker = createWorker({ app: "shop", url, token, callTimeout: "30s" }).handle(pay);
    await worker.start();
    for (const order of [1, 2, 3, 4, 5]) await worker.jobs.enqueue("pay", order);
    const failed = async () => (await client.jobCounts({})).states.failed;
    await expect.poll(failed).toBe(5);

    const page = await dashboard.page({ width: 390 });
    await page.goto(`${url}/jobs`);
    await page.getByText("5 jobs failed, with 2 kinds of error").waitFor();
    const groups = page.getByRole("region", { name: "Errors in these jobs" }).getByRole("link");
    const areCut = (all: Element[]) => all.map((one) => one.scrollWidth > one.clientWidth);
    expect(await groups.evaluateAll(areCut)).toEqual([false, false]);
    await page.getByText("2 other messages").click();
    await page.getByRole("button", { name: /^Retry the jobs with .* 503$/ }).click();
    const shown = page.getByLabel("Errors of these jobs").locator("code");
    await expect
      .poll(async () => (await shown.allTextContents()).sort())
      .toEqual([3, 4, 5].map((order) => `Order ${order} failed with status code 503`));
    expect(await violations(page)).toEqual([]);
    await page.getByRole("button", { name: "Retry 3 jobs" }).click();
    await expect.poll(failed).toBe(8);
    expect(calls.slice(5).sort((a, b) => a - b)).toEqual([3, 4, 5]);
  },
  120_000,
);
