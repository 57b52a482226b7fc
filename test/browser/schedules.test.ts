// The Schedules screen.

import { afterAll, afterEach, beforeAll, describe, expect, test } from "vitest";
import {
  chromiumFound,
  Dashboard,
  scrollsSideways,
  violations,
  type Appearance,
} from "./dashboard.fixture.ts";

let dashboard: Dashboard;
const markup = `<img src=x onerror="document.title='owned'">`;

describe.skipIf(chromiumFound === undefined)("schedules (skipped without Chromium)", () => {
  beforeAll(async () => {
    dashboard = await Dashboard.open({ workers: 0 });
    const code = { kind: "command" as const, argv: ["echo", markup, "x".repeat(300)] };
    const body = { cron: "30 2 29 2 *", timezone: "Europe/Berlin", spec: { task: "echo", code } };
    await dashboard.client.setSchedule("leap", body);
    await dashboard.client.setSchedule("y".repeat(128), body);
    await dashboard.client.runSchedule("leap");
    await dashboard.client.pauseSchedule("y".repeat(128), { paused: true, reason: markup });
  }, 240_000);
  afterEach(async () => {
    await dashboard.closePages();
    expect(await dashboard.complained()).toEqual([]);
  });
  afterAll(() => dashboard[Symbol.asyncDispose]());

  test.each<Appearance>([{ dark: true, width: 390 }, {}])(
    "axe finds no fault with the list and the details, and neither scrolls sideways: %o",
    async (appearance) => {
      const page = await dashboard.page(appearance);
      await page.goto(`${dashboard.cluster.url}/schedules`);
      await page.getByRole("button", { name: "leap" }).waitFor();
      expect([await violations(page), await scrollsSideways(page)]).toEqual([[], false]);
      await page.getByRole("button", { name: "leap" }).click();
      await page.getByText("-02-29 02:30").first().waitFor();
      expect([await violations(page), await scrollsSideways(page)]).toEqual([[], false]);
      expect(await page.locator("dialog img").count()).toBe(0);
    },
  );

  test("the owner pauses and runs a schedule, and a viewer sees that but has no buttons", async () => {
    const viewer = await dashboard.pageOf(await dashboard.token("vic", "viewer"));
    const page = await dashboard.page();
    for (const one of [viewer, page]) {
      await one.getByRole("link", { name: "Schedules" }).click();
      await one.getByRole("button", { name: "leap" }).click();
    }
    await page.getByRole("dialog").getByRole("button", { name: "Pause" }).click();
    await viewer.getByRole("dialog").getByText("paused").waitFor();
    expect(await viewer.getByRole("button", { name: "Run now" }).count()).toBe(0);
    await page.getByRole("button", { name: "Run now" }).click();
    await page.waitForURL(/\/jobs\/[0-9a-f]{16}/);
    const { last, paused } = await dashboard.client.schedule("leap");
    expect([page.url().split("/").at(-1), paused]).toEqual([last?.job, true]);
  });

  test.each([`https://a.example/b?c=%2F&d=1+2#e, ${markup}`, "🧶".repeat(255)])(
    "a name and a key from data stay text in the details, the filter and the job's page: %#",
    async (name) => {
      const concurrency = { key: name.replace(" ", "\n"), limit: 1, hold: true };
      const spec = {
        task: "echo",
        code: { kind: "command" as const, argv: ["echo"] },
        concurrency,
      };
      await dashboard.client.setSchedule(name, { cron: "30 2 29 2 *", overlap: "allow", spec });
      const { id } = await dashboard.client.runSchedule(name);
      const page = await dashboard.page({ width: 390 });
      const openDetails = async () => {
        await page.goto(`${dashboard.cluster.url}/schedules`);
        await page.getByLabel("Name begins with").fill(name);
        await page.getByRole("button", { name: name.slice(0, 8) }).click();
      };
      const expectIntact = async () => {
        expect(await scrollsSideways(page)).toBe(false);
        expect(await page.locator("img[src=x]").count()).toBe(0);
      };
      await openDetails();
      await page.getByText("-02-29 02:30").first().waitFor();
      await expectIntact();
      await page.locator("dialog a[href*=filter]").click();
      await page.locator(`[role=row] a[href*="${id}"]`).first().waitFor();
      await expectIntact();
      await openDetails();
      await page.getByRole("button", { name: "Run now" }).click();
      await page.getByText(/key "/i).first().waitFor();
      await expectIntact();
    },
  );
});
