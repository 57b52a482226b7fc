// The Apps screen, and the page of a named job.

import { readFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, afterEach, beforeAll, describe, expect, test } from "vitest";
import { openShop, openTrip } from "./apps.fixture.ts";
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
        [`/jobs/${jobs.order}`, "suspended", "Waiting for event", "Tenant", "So far it has"],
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

  test("a flow's timeline shows its tries, child, deploy and logs, and follows it to its undo", async () => {
    const trip = await openTrip(dashboard, customer);
    const page = await dashboard.page({ width: 390 });
    await page.goto(`${dashboard.cluster.url}/jobs/${trip}`);
    const timeline = page.getByRole("region", { name: "Timeline" });
    const row = (text: string) => timeline.getByRole("listitem").filter({ hasText: text });
    await row("try 1").getByText(`Error: The bank did not respond for ${customer}`).waitFor();
    await row("confirm").getByText("succeeded").waitFor();
    await row("Version changed").getByText("v7 → v8").waitFor();
    await row("boarded").getByRole("button", { name: "Send" }).waitFor();
    await timeline.getByRole("button", { name: "hotel" }).click();
    await timeline.getByLabel("Value", { exact: true }).getByText("ana@example.com").waitFor();
    await timeline.getByText("booking the hotel").waitFor();
    expect(await timeline.getByText("booking the flight").count()).toBe(0);
    expect([await violations(page), await scrollsSideways(page)]).toEqual([[], false]);
    expect(await page.locator("main img").count()).toBe(0);

    await dashboard.client.cancelJob(trip);
    await timeline.getByLabel("Find a step").fill("undo");
    await row("Undo").getByText("succeeded").waitFor();
  });

  test("a timeline of 1,000 steps draws few rows, and reaches any by keyboard, name or failure", async () => {
    const { items } = await dashboard.client.enqueue({ jobs: [{ task: "crawl" }] });
    const [crawl = ""] = items.map((one) => ("jobId" in one ? one.jobId : ""));
    await dashboard.ended(crawl);
    const page = await dashboard.page();
    await page.goto(`${dashboard.cluster.url}/jobs/${crawl}`);
    const timeline = page.getByRole("region", { name: "Timeline" });
    const rows = timeline.getByRole("list", { name: "Steps" }).getByRole("listitem");
    await timeline.getByRole("button", { name: "Next failure" }).click();
    await timeline.getByText("caused by: RangeError: no space left").waitFor();
    await timeline.getByRole("button", { name: "Retry from here" }).waitFor();
    expect(await rows.count()).toBeLessThan(100);

    await timeline.getByRole("button", { name: /^index/ }).press("Home");
    await expect
      .poll(() => page.locator("li:focus-within").getAttribute("aria-posinset"))
      .toBe("1");
    await page.keyboard.press("PageDown");
    await page.keyboard.press("Enter");
    await page.locator("[aria-posinset='16']").getByLabel("Value", { exact: true }).waitFor();

    await timeline.getByLabel("Find a step").fill("Page 595");
    await expect.poll(() => rows.allInnerTexts()).toEqual([expect.stringContaining("page 595")]);
  });
});
