// Checks that a user can find a problem and fix it, both in the dashboard and with one command.

import type { Locator, Page } from "playwright-core";
import type { Skein } from "skein";
import { afterAll, afterEach, beforeAll, describe, expect, test } from "vitest";
import { run } from "../../src/cli/fakes.fixture.ts";
import { chromiumFound, Dashboard } from "../browser/dashboard.fixture.ts";
import { shade } from "./acceptance-tasks.ts";

const frames = Array.from({ length: 1_000 }, (_, frame) => frame);

describe.skipIf(chromiumFound === undefined)("without Chromium this is skipped", () => {
  let dashboard: Dashboard;
  let skein: Skein;
  let film: string;
  beforeAll(async () => {
    dashboard = await Dashboard.open();
    skein = await dashboard.cluster.connect();
    film = (await skein.map(shade, frames)).id;
    await dashboard.ended(film);
  });
  afterAll(async () => {
    await skein.close();
    await dashboard[Symbol.asyncDispose]();
  });
  afterEach(async () => {
    expect(await dashboard.complained()).toEqual([]);
  });

  /** Runs a command line as a user would type it. */
  const cli = (line: string) => {
    const { url, token } = dashboard.cluster;
    return run(line, { env: { SKEIN_URL: url, SKEIN_TOKEN: token } });
  };

  describe("from the first page in at most three clicks, and by one command", () => {
    test("why a task waits", async () => {
      const { id } = await dashboard.job("true", { needs: { amounts: { gpu: 1_000 } } });
      const clicks = new Clicks(await dashboard.page());
      await clicks.on((page) => page.getByRole("link", { name: "Jobs", exact: true }));
      await clicks.on((page) => page.getByRole("row").filter({ hasText: id.slice(0, 8) }));
      const { verdict } = await dashboard.client.why(id, 0);
      expect(verdict).toContain("gpu");
      await clicks.page.getByText(verdict).first().waitFor();
      expect(clicks.count).toBeLessThanOrEqual(3);
      expect((await cli(`why ${id}`)).stdout).toContain(verdict);
      await dashboard.client.cancelJob(id);
    });

    test("why a task failed", async () => {
      const clicks = new Clicks(await dashboard.page());
      await clicks.on((page) => page.getByRole("link", { name: film.slice(0, 8) }));
      await clicks.page.getByText("has no camera").first().waitFor();
      expect(clicks.count).toBeLessThanOrEqual(3);
      expect((await cli(`why ${film}`)).stdout).toContain("has no camera");
    });

    test("which worker is bad, and what to do about it", async () => {
      dashboard.cluster.startWorker("w3", ["--label", "rack=new"]);
      await dashboard.cluster.workersActive(3);
      const needs = { labels: { required: { rack: "new" } } };
      const again = await skein.map(shade, frames.slice(0, 20), { needs });
      const { page } = new Clicks(await dashboard.page());
      const attention = page.getByRole("listitem").filter({ hasText: /Worker w3 failed \d+ of/ });
      await attention.getByText("skein worker cordon w3").waitFor();
      expect((await cli("status")).stdout).toMatch(/Worker w3 failed \d+ of \d+ attempts/);
      const { stderr } = await cli("worker list");
      expect(stderr).toMatch(/Worker w3 failed \d+ of \d+ attempts.*skein worker cordon w3/);
      await again.wait();
      await cli("worker cordon w3");
      await attention.waitFor({ state: "detached" });
    });
  });

  describe("one action, and how many is said before", () => {
    test("only what failed of a thousand tasks is tried again", async () => {
      const dry = await cli(`job retry ${film} --dry-run`);
      expect(dry.stderr).toContain("Would retry 10 tasks");
      const page = await dashboard.page();
      await page.goto(`${dashboard.cluster.url}/jobs/${film}`);
      await page.getByRole("button", { name: "Retry 10 tasks" }).click();
      await page.getByText("Retry of").waitFor();
      expect((await cli(`job retry ${film}`)).stderr).toContain("has already been retried");
      const { items } = await dashboard.client.jobs();
      const retries = items.filter(({ retryOf }) => retryOf === film);
      expect(retries.map(({ tasks }) => tasks)).toEqual([10]);
    });

    test("a flood is cancelled at once, although its count has changed", async () => {
      const flood = { queue: "flood", needs: { gpu: 1 } };
      const more = () => skein.submit(shade, 0, flood);
      const [first] = await Promise.all(Array.from({ length: 120 }, more));
      const newest = await more();
      const page = await dashboard.page();
      await page.goto(`${dashboard.cluster.url}/jobs?filter=queue:flood`);
      await page.getByRole("checkbox", { name: newest.id.slice(0, 8) }).check();
      await page.getByRole("button", { name: "Select all 121" }).click();
      await page.getByRole("button", { name: "Cancel all" }).click();
      await page.getByText("Cancel 121 jobs?").waitFor();
      await more();
      await page.getByRole("button", { name: "Cancel 121 jobs" }).click();
      await page.getByText("122 done, 0 failed.").waitFor();
      expect(await states([first?.id ?? ""])).toEqual(["cancelled"]);
    });

    test("what has a label is cancelled, if it is still as much as was said", async () => {
      const labels = { team: "night shift" };
      const needs = { amounts: { gpu: 1_000 } };
      const more = async () => (await dashboard.job("true", { labels, needs })).id;
      const ids = [await more(), await more()];
      const other = (await dashboard.job("true", { needs })).id;
      const filter = `'label.team="night shift"'`;
      const dry = await cli(`job cancel --filter ${filter} --dry-run`);
      expect(dry.stderr).toContain("Would cancel 2 jobs");
      expect(dry.stdout.trim().split("\n").toSorted()).toEqual(ids.toSorted());

      const page = await dashboard.page();
      const query = encodeURIComponent('label.team="night shift"');
      await page.goto(`${dashboard.cluster.url}/jobs?filter=${query}`);
      await page.getByRole("checkbox", { name: ids[0]?.slice(0, 8) ?? "" }).check();
      await page.getByRole("button", { name: "Select all 2" }).click();
      await page.getByRole("button", { name: "Cancel all" }).click();
      await page.getByText("Cancel 2 jobs?").waitFor();
      ids.push(await more());
      await page.getByRole("button", { name: "Cancel 2 jobs" }).click();
      await page.getByText("3 jobs match, not 2. Nothing was changed.").waitFor();
      await page.getByRole("button", { name: "Cancel 3 jobs" }).click();
      await page.getByText("3 done, 0 failed.").waitFor();
      expect(await states(ids)).toEqual(["cancelled", "cancelled", "cancelled"]);

      const last = await more();
      expect((await cli(`job cancel --filter ${filter}`)).stderr).toContain("1 job cancelled");
      expect(await states([last, other])).toEqual(["cancelled", "waiting"]);
      const [refusal, ...others] = await dashboard.complained();
      expect(refusal).toContain("count_differs");
      expect(others).toEqual([]);
    });
  });

  test("an address of what is not there says what is missing", async () => {
    const page = await dashboard.page();
    for (const [path, missing] of [
      ["/jobs/ffffffff", "ffffffff"],
      [`/jobs/${film}/5000`, "5000"],
      ["/workers/nobody", "nobody"],
    ] as const) {
      await page.goto(dashboard.cluster.url + path);
      await page.locator("main").getByText(missing).first().waitFor();
      await page
        .locator("main")
        .getByText(/there is no|no worker/i)
        .first()
        .waitFor();
    }
  });

  const states = async (ids: readonly string[]) =>
    Promise.all(ids.map(async (id) => (await dashboard.client.job(id)).state));
});

/** Clicks on a page and counts the clicks. */
class Clicks {
  readonly page: Page;
  count = 0;

  constructor(page: Page) {
    this.page = page;
  }

  async on(find: (page: Page) => Locator): Promise<void> {
    this.count++;
    await find(this.page).first().click();
  }
}
