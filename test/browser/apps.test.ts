// The Apps screen, and the page of a named job.

import { readFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, afterEach, beforeAll, describe, expect, test } from "vitest";
import { breakWithDeploy, openShop } from "./apps.fixture.ts";
import {
  chromiumFound,
  Dashboard,
  scrollsSideways,
  violations,
  type Look,
} from "./dashboard.fixture.ts";
import { variants } from "../tools/run-mode.ts";

let dashboard: Dashboard;
let jobs: Awaited<ReturnType<typeof openShop>>;
const customer = `<img src=x onerror=alert(1)> ana@example.com ${"w".repeat(70)}`;

/** Whether the archive's file or its WAL has the customer's address. */
function isInArchive(): boolean {
  const file = join(dashboard.cluster.dir, "masters", "m1", "archive.db");
  return [file, `${file}-wal`].some((path) => readFileSync(path).includes("ana@example.com"));
}

describe.skipIf(chromiumFound === undefined)("apps (skipped without Chromium)", () => {
  beforeAll(async () => {
    dashboard = await Dashboard.open({ workers: 0 });
    jobs = await openShop(dashboard, customer);
  }, 240_000);
  afterEach(async () => {
    await dashboard.closePages();
    expect(await dashboard.complained()).toEqual([]);
  });
  afterAll(() => dashboard[Symbol.asyncDispose]());

  test.each(variants<Look>({ always: [{ dark: true, width: 390 }], release: [{}] }))(
    "the screens show versions, steps, waits and an error's fields, and axe finds no fault: %o",
    async (look) => {
      const page = await dashboard.page(look);
      for (const [path, ...shown] of [
        ["/apps", "v7", "shop-1", "5 attempts"],
        [`/jobs/${jobs.order}`, "suspended", "Waiting for event", "Tenant", '"shelf":"B4"'],
        [`/jobs/${jobs.charge}`, "The card was declined", "402"],
      ]) {
        await page.goto(dashboard.cluster.url + path);
        for (const text of shown) await page.getByRole("main").getByText(text).first().waitFor();

        expect([path, await violations(page), await scrollsSideways(page)]).toEqual([
          path,
          [],
          false,
        ]);
        expect(await page.locator("main img").count()).toBe(0);
        expect(await page.locator(".error-card").count()).toBe(Number(path?.endsWith(jobs.charge)));
      }
    },
  );

  test("any submitter runs a delayed named job now", async () => {
    const page = await dashboard.pageOf(await dashboard.token("sam", "submitter"));
    await page.goto(`${dashboard.cluster.url}/jobs/${jobs.remind}`);
    await page.getByRole("button", { name: "Run now" }).click();
    await page.getByText('"sent"').waitFor();
  });

  test("a retry and a suspended job are deleted, their ids are free, and the archive's files keep nothing", async () => {
    const { client } = dashboard;
    await client.sendEvent(jobs.order, "note", { value: customer });
    const page = await dashboard.page();
    const remove = async () => {
      await page.getByRole("button", { name: "Delete", exact: true }).click();
      await page.getByRole("button", { name: "Delete permanently" }).click();
      await page.waitForURL(/\/jobs$/);
    };
    await page.goto(`${dashboard.cluster.url}/jobs/${jobs.charge}`);
    await page.getByRole("button", { name: "Retry 1 task" }).click();
    await page.getByText("Retry of").waitFor();
    await expect.poll(isInArchive).toBe(true);
    await remove();
    await page.goto(`${dashboard.cluster.url}/jobs/${jobs.order}`);
    await remove();
    await expect.poll(async () => (await client.jobs()).items).toMatchObject([{ task: "remind" }]);
    await expect.poll(isInArchive).toBe(false);
    const again = await client.enqueue({ jobs: [{ task: "charge", id: "7", delay: "1d" }] });
    expect(again.items).toMatchObject([{ created: true }]);
  });

  test("the first screen names the task that a deploy broke, and commands only warn of it", async () => {
    const run = (command: string) => dashboard.cluster.run([command]);
    const before = await run("doctor");
    await breakWithDeploy(dashboard);
    const [doctor, status] = [await run("doctor"), await run("status")];
    expect([doctor.code, status.code]).toEqual([before.code, 0]);
    expect(doctor.stdout).toMatch(/warn +cluster +Task remind has been failing/);
    expect(status.stdout).toContain("Task remind has been failing since the deploy of version v8");

    const page = await dashboard.page();
    const verdict = page.getByRole("link", { name: "failing since v8" });
    await verdict.waitFor();
    await page.getByRole("region", { name: "Failing" }).getByText("1 task").waitFor();
    expect(await violations(page)).toEqual([]);
    await verdict.click();
    await page.getByText("The template is missing").first().waitFor();

    await page.goto(`${dashboard.cluster.url}/apps/shop`);
    const names = () => page.locator(".task-name").allTextContents();
    await page.getByRole("button", { name: "Task", exact: true }).click();
    await expect.poll(names).toEqual(["charge", "order", "remind"]);
    await page.getByRole("button", { name: "Rate" }).click();
    await expect.poll(async () => (await names())[0]).toBe("remind");
    await page.getByLabel("Task name contains").fill("ORD");
    await expect.poll(names).toEqual(["order"]);
  });
});
