// What the dashboard's dialogs say before an action, and what happens if the response is lost or the object changes.

import type { Page } from "playwright-core";
import { afterAll, afterEach, beforeAll, describe, expect, test } from "vitest";
import { openShop, suspendedOrder } from "./apps.fixture.ts";
import { chromiumFound, Dashboard, violations, type Appearance } from "./dashboard.fixture.ts";
import { serveSite } from "./services.fixture.ts";

let dashboard: Dashboard;

async function pageAt(path: string, appearance?: Appearance): Promise<Page> {
  const page = await dashboard.page({ width: 1280, ...appearance });
  await page.goto(dashboard.cluster.url + path);
  return page;
}

const button = (page: Page, name: string) => page.getByRole("button", { name, exact: true });
const dialog = (page: Page) => page.getByRole("dialog");
const confirm = (page: Page, name: string) =>
  dialog(page).getByRole("button", { name, exact: true }).click();
const jobsOf = async (filter: string) => (await dashboard.client.jobs({ filter })).items;

/** The master handles the next request to this address, and the page gets an error that its client does not retry. */
async function loseResponse(page: Page, url: string, method: string): Promise<void> {
  const json = { type: "urn:skein:error", code: "outcome_unknown", detail: "It was lost." };
  let isLost = false;
  await page.route(url, async (route) => {
    if (isLost || route.request().method() !== method) return route.continue();
    isLost = true;
    await route.fetch();
    await route.fulfill({ status: 503, json, headers: { "retry-after": "60" } });
  });
}

async function expectOneLoss(): Promise<void> {
  expect((await dashboard.complained()).map((text) => text.slice(0, 3))).toEqual(["503"]);
}

async function failedCharge(id: string, tenant: string): Promise<void> {
  await dashboard.client.enqueue({ jobs: [{ task: "charge", id, tenant, input: {} }] });
  await dashboard.client.namedJob("charge", id, { waitMs: 60_000 });
}

describe.skipIf(chromiumFound === undefined)("actions (skipped without Chromium)", () => {
  beforeAll(async () => {
    dashboard = await Dashboard.open({ workers: 0 });
    await openShop(dashboard, "ana");
  }, 240_000);
  afterEach(async () => {
    await dashboard.closePages();
    expect(await dashboard.complained()).toEqual([]);
  });
  afterAll(() => dashboard[Symbol.asyncDispose]());

  test("a schedule runs once despite a lost response, a reopened dialog and a double click", async () => {
    const spec = { task: "echo", code: { kind: "command" as const, argv: ["true"] } };
    await dashboard.client.setSchedule("nightly", { cron: "30 2 29 2 *", overlap: "allow", spec });
    const page = await pageAt("/schedules");
    await loseResponse(page, "**/run", "POST");
    await button(page, "nightly").click();
    await confirm(page, "Run now");
    await dialog(page).getByText("The outcome is unknown").waitFor();
    await page.keyboard.press("Escape");
    await button(page, "nightly").click();
    await dialog(page).getByText("may have started a run").waitFor();
    await button(page, "Run now").dblclick();
    await page.waitForURL(/\/jobs\/\w+/);
    expect(await jobsOf("schedule:nightly")).toHaveLength(1);
    await expectOneLoss();

    await page.goBack();
    await button(page, "nightly").click();
    await confirm(page, "Run now");
    await page.waitForURL(/\/jobs\/\w+/);
    expect(await jobsOf("schedule:nightly")).toHaveLength(2);
  });

  test("a number in the address finds two tenants' jobs, and cancelling all takes the failed ones too", async () => {
    await failedCharge("4217", "acme");
    await failedCharge("urn:order:7", "4217");
    await dashboard.client.enqueue({ jobs: [{ task: "remind", tenant: "4217", delay: "1d" }] });
    const page = await pageAt("/jobs?filter=4217");
    await page.getByRole("button", { name: /^Retry the jobs with/ }).click();
    await dialog(page).getByText("This affects 2 tenants").waitFor();
    await page.keyboard.press("Escape");
    await page.getByRole("checkbox").last().check();
    await button(page, "Retry (1)").click();
    await dialog(page)
      .getByText(/^job \w{8} \(charge 4217\)$/)
      .waitFor();
    await page.keyboard.press("Escape");
    await page.getByRole("button", { name: "Select all 3" }).click();
    await button(page, "Cancel all").click();
    await dialog(page).getByText("“4217” (2 jobs), “acme” (1 job)").waitFor();
    expect(await violations(page)).toEqual([]);
    await loseResponse(page, "**/jobs:cancel", "POST");
    await confirm(page, "Cancel 3 jobs");
    await dialog(page).getByText("The outcome is unknown").waitFor();
    await confirm(page, "Cancel 3 jobs");
    await dialog(page).getByText("3 done, 0 failed.").waitFor();
    await expectOneLoss();
    await page.getByRole("region", { name: "Errors in these jobs" }).waitFor({ state: "detached" });

    await page.goto(`${dashboard.cluster.url}/jobs`);
    await page.getByText("2 more failed and were then cancelled").waitFor();
    await page.getByRole("textbox", { name: "Add to the filter" }).fill("urn:order:7");
    await page.keyboard.press("Enter");
    await expect.poll(() => page.getByText("cancelled after failing").count()).toBe(1);
  });

  test("a dialog names its job and closes with the back button, and a deleted job's page says so", async () => {
    const job = await suspendedOrder(dashboard, "595");
    const page = await pageAt("/jobs?filter=595");
    await page.getByRole("link", { name: "order" }).click();
    await page.keyboard.press("/");
    await page.getByRole("combobox").fill("urn:order:7");
    await page.getByRole("option", { name: /caller’s id/ }).click();
    await page.getByRole("heading", { level: 1, name: "charge" }).waitFor();
    await button(page, "Delete").click();
    await page.getByRole("dialog", { name: /^Delete job \w{8} \(charge urn:order:7\)$/ }).waitFor();
    await page.goBack();
    await page.getByRole("heading", { level: 1, name: "order" }).waitFor();
    expect(await dialog(page).count()).toBe(0);
    await dashboard.client.deleteJob(job);
    await page.getByRole("heading", { name: "This job is gone" }).waitFor();
  });

  test("a refused input can be corrected under its id, which loses its spaces", async () => {
    const page = await pageAt("/jobs");
    await button(page, "Enqueue").click();
    await dialog(page).getByRole("combobox").selectOption("ship");
    await page.getByLabel("Input (JSON)").fill('{"parcl":1}');
    await page.getByLabel("Caller’s id (optional)").fill(" Q-6 ");
    await confirm(page, "Enqueue");
    await confirm(page, "Delete the job and correct the input");
    expect(await page.getByLabel("Input (JSON)").inputValue()).toBe('{"parcl":1}');
    await page.getByLabel("Input (JSON)").fill('{"parcel":1}');
    await confirm(page, "Enqueue");
    await dialog(page).getByText("The courier did not come").waitFor();
    expect(await jobsOf("task:ship")).toMatchObject([{ callerId: "Q-6" }]);
  });

  test("an id that exists with another input, or was cancelled, creates nothing and says so", async () => {
    const input = { a: 1, b: 2 };
    await dashboard.client.enqueue({ jobs: [{ task: "remind", id: "r1", input, delay: "1d" }] });
    await dashboard.client.cancelJob((await dashboard.client.namedJob("remind", "r1")).id);
    const page = await pageAt("/jobs");
    await button(page, "Enqueue").click();
    await dialog(page).getByRole("combobox").selectOption("remind");
    await page.getByLabel("Caller’s id (optional)").fill("r1");
    for (const [json, text] of [
      ['{"a":3}', "was not used. The job has another one"],
      ['{"b":2,"a":1}', "It was cancelled, and will not run. It has the same input."],
    ] as const) {
      await page.getByLabel("Input (JSON)").fill(json);
      await confirm(page, "Enqueue");
      await dialog(page).getByText("No new job was created.").waitFor();
      await dialog(page).getByText(text).waitFor();
      await confirm(page, "Back to the form");
    }
  });

  test("the search finds a master, an app and a schedule", async () => {
    const page = await pageAt("/");
    await button(page, "Search").click();
    for (const name of ["m1 master", "skein app", "nightly schedule"]) {
      await page.getByRole("combobox").fill(name.split(" ")[0] ?? "");
      await page.getByRole("option", { name }).waitFor();
    }
    await page.getByRole("option", { name: "nightly schedule" }).click();
    await expect.poll(() => page.getByLabel("Name begins with").inputValue()).toBe("nightly");
  });

  test("a service restarts once despite a lost response, and the drain of its only worker announces the outage", async () => {
    const { cluster, client } = dashboard;
    await using skein = await cluster.connect();
    await serveSite(cluster, skein, { name: "web" });
    const page = await pageAt("/services/web");
    await loseResponse(page, "**/v1/services/web", "PATCH");
    await button(page, "Restart").click();
    await confirm(page, "Restart");
    await dialog(page).getByText("may have restarted it").waitFor();
    await confirm(page, "Restart");
    await dialog(page).waitFor({ state: "hidden" });
    await expectOneLoss();
    expect((await client.service("web")).versions).toHaveLength(2);
    const replicas = async () => (await client.service("web")).replicaList;
    await expect.poll(replicas).toMatchObject([{ version: 2, state: "ready" }]);

    await page.goto(`${cluster.url}/workers/shop-1`);
    await page.getByText("0 tasks running, 1 replica").waitFor();
    await button(page, "Cordon").click();
    await button(page, "Uncordon").waitFor();
    await button(page, "Drain").click();
    await dialog(page).getByText("Service web will stop").waitFor();
    expect(await violations(page)).toEqual([]);
    await confirm(page, "Drain");
    await page.getByText("skein worker --id shop-1").waitFor();
  });
});
