// Flows in the dashboard: children, a parent that sleeps, and held tasks.

import type { Page } from "playwright-core";
import { afterAll, afterEach, beforeAll, describe, expect, test } from "vitest";
import {
  chromiumFound,
  Dashboard,
  scrollsSideways,
  violations,
  type Appearance,
} from "./dashboard.fixture.ts";
import { openStuckFlow, type StuckFlow } from "./flows.fixture.ts";

let dashboard: Dashboard;
let flow: StuckFlow;

const patiently = { timeout: 120_000 };
const go = (page: Page, path: string) => page.goto(dashboard.cluster.url + path);
const rowsOf = (page: Page) => page.getByRole("rowgroup").getByRole("row");
const click = (page: Page, name: string) => page.getByRole("button", { name, exact: true }).click();

describe.skipIf(chromiumFound === undefined)("flows (skipped without Chromium)", () => {
  beforeAll(async () => {
    dashboard = await Dashboard.open({ workers: 1 });
    flow = await openStuckFlow(dashboard);
  });
  afterAll(() => dashboard[Symbol.asyncDispose]());
  afterEach(async () => {
    await dashboard.closePages();
    expect(await dashboard.complained()).toEqual([]);
  });

  const appearances: Appearance[] = [{ width: 390 }, {}, { dark: true }];
  test.each(appearances)("their screens pass axe: %o", async (appearance) => {
    const page = await dashboard.page(appearance);
    for (const [path, shown] of [
      ["/jobs", "and 2 children"],
      [`/jobs/${flow.parent}?tab=children`, "upload"],
      [`/jobs/${flow.held}`, "Task 11"],
      [`/jobs/${flow.held}?tab=graph`, "release"],
      [`/jobs/${flow.held}?tab=tasks`, "Attempt"],
    ] as const) {
      await go(page, path);
      await page.getByText(shown, { exact: true }).first().waitFor();
      if (path.endsWith("tasks")) await page.getByLabel("Select task 3").check();
      expect([path, await violations(page), await scrollsSideways(page)]).toEqual([
        path,
        [],
        false,
      ]);
    }
  });

  test("the list folds children into a count, and a child leads to the task that sleeps", async () => {
    const page = await dashboard.page();
    await go(page, "/jobs");
    await expect.poll(() => rowsOf(page).count(), patiently).toBe(1);
    await page.getByRole("link", { name: "and 2 children" }).click();
    await expect.poll(() => rowsOf(page).count(), patiently).toBe(3);
    await rowsOf(page).filter({ hasText: "held" }).getByRole("link").click();
    await page.getByRole("link", { name: `${flow.parent.slice(0, 8)}/0` }).click();
    await page.locator(".head-line").getByText("sleeping").waitFor();
  });

  test("the grid shows held tasks as held, and not as retrying", async () => {
    const page = await dashboard.page();
    await go(page, `/jobs/${flow.held}?tab=grid`);
    expect(await page.locator("canvas").getAttribute("aria-label")).toBe(
      "12 tasks: 9 succeeded, 3 held",
    );
    expect(await page.locator(".grid .legend li").allInnerTexts()).toEqual(["held", "succeeded"]);
  });

  test("a viewer sees which tasks are held, and cannot retry them", async () => {
    const page = await dashboard.pageOf(await dashboard.token("vic", "viewer"));
    await go(page, `/jobs/${flow.held}?tab=tasks`);
    await rowsOf(page).filter({ hasText: "held" }).nth(2).waitFor();
    expect(await page.getByRole("checkbox").count()).toBe(0);
    expect(await page.getByRole("button", { name: /^Retry/ }).count()).toBe(0);
  });

  test("held tasks come first, and can be retried and cancelled until the flow continues", async () => {
    const page = await dashboard.page();
    await go(page, `/jobs/${flow.held}?tab=tasks`);
    const order = async () => (await rowsOf(page).getByRole("link").allInnerTexts()).slice(0, 4);
    await expect.poll(order, patiently).toEqual(["3", "7", "11", "0"]);
    flow.mend();
    await page.getByLabel("Select task 7").check();
    await click(page, "Retry");
    await page.getByRole("region", { name: "Selected tasks" }).waitFor({ state: "detached" });
    await page.getByLabel("Select task 3").check();
    await page.getByRole("region", { name: "Selected tasks" }).getByText("Cancel").click();
    await page.getByRole("dialog").getByRole("button", { name: "Cancel 1 task" }).click();
    await click(page, "Retry 1 task");
    await dashboard.ended(flow.parent);
    const { counts } = await dashboard.client.job(flow.held);
    expect(counts).toMatchObject({ succeeded: 11, cancelled: 1 });
  });
});
