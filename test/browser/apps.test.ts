// The Apps screen, the page of a named job, and the actions on such jobs.

import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import type { Page } from "playwright-core";
import { afterAll, afterEach, beforeAll, describe, expect, test } from "vitest";
import { breakWithDeploy, openShop, openTour, suspendedOrder } from "./apps.fixture.ts";
import {
  chromiumFound,
  Dashboard,
  scrollsSideways,
  violations,
  type Appearance,
} from "./dashboard.fixture.ts";
import { skein } from "../faults/tools.ts";
import { until } from "../processes/process-cluster.ts";

let dashboard: Dashboard;
let jobs: Awaited<ReturnType<typeof openShop>>;
const customer = `<img src=x onerror=alert(1)> ana@example.com ${"w".repeat(70)}`;

/** Whether the archive's file or its WAL has the customer's address. */
function isInArchive(): boolean {
  const file = join(dashboard.cluster.dir, "masters", "m1", "archive.db");
  return [file, `${file}-wal`].some((path) => readFileSync(path).includes("ana@example.com"));
}

async function pageAt(path: string): Promise<Page> {
  const page = await dashboard.page();
  await page.goto(dashboard.cluster.url + path);
  return page;
}

const button = (page: Page, name: string) => page.getByRole("button", { name, exact: true });
const inDialog = (page: Page, text: string) => page.getByRole("dialog").getByText(text).waitFor();
const submit = (page: Page) => page.getByRole("dialog").locator("[type=submit]");
const jobsOf = async (filter: string) => (await dashboard.client.jobs({ filter })).items;

/** The master handles the next such request. The page gets an error that its client does not retry. */
async function loseResponse(page: Page, url: string): Promise<void> {
  const problem = {
    type: "urn:skein:error",
    code: "outcome_unknown",
    detail: "The response was lost.",
  };
  await page.route(
    url,
    async (route) => {
      await route.fetch();
      await route.fulfill({ status: 503, json: problem, headers: { "retry-after": "60" } });
    },
    { times: 1 },
  );
}

async function expectErrorResponses(...statuses: string[]): Promise<void> {
  expect((await dashboard.complained()).map((text) => text.slice(0, 3))).toEqual(statuses);
}

async function failedJob(task: string, id: string): Promise<string> {
  await dashboard.client.enqueue({ jobs: [{ task, id, input: { parcel: 1 } }] });
  return (await dashboard.client.namedJob(task, id, { waitMs: 60_000 })).id;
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

  test.each<Appearance>([{ dark: true, width: 390 }, {}])(
    "the screens show versions, steps, waits and an error's fields, and axe finds no fault: %o",
    async (appearance) => {
      const page = await dashboard.page(appearance);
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

  test("the first screen names the task that a deploy broke, and commands only warn of it", async () => {
    const run = (command: string) => skein(dashboard.cluster, command);
    const before = await run("doctor");
    await breakWithDeploy(dashboard);
    const [doctor, status] = [await run("doctor"), await run("status")];
    expect([doctor, status].map(({ child }) => child.exitCode)).toEqual([before.child.exitCode, 0]);
    expect(doctor.stdout).toMatch(/warn +cluster +Task remind has been failing/);
    expect(status.stdout).toContain("Task remind has been failing since the deploy of version v8");

    const page = await dashboard.page();
    const verdict = page.getByRole("link", { name: "failing since v8" });
    await verdict.waitFor();
    await page.getByRole("region", { name: "Failing" }).getByText("1 task").waitFor();
    const attention = page.getByRole("region", { name: "Needs attention" });
    await attention.getByText("The template is missing").waitFor();
    expect(await page.getByText("Task remind has been failing").count()).toBe(1);
    expect(await violations(page)).toEqual([]);
    await verdict.click();
    await page.getByText("The template is missing").first().waitFor();

    await page.goBack();
    await page.getByRole("link", { name: "1 failing, 7 in all" }).click();
    const names = () => page.locator(".task-name").allTextContents();
    await page.getByRole("button", { name: "Task", exact: true }).click();
    await expect
      .poll(names)
      .toEqual(["charge", "crawl", "order", "remind", "ship", "tour", "trip"]);
    await page.getByRole("button", { name: "Rate" }).click();
    await expect.poll(async () => (await names())[0]).toBe("remind");
    await page.getByLabel("Task name contains").fill("ORD");
    await expect.poll(names).toEqual(["order"]);
  });

  test("an order is found by its caller's id, and a double click sends it one exact event", async () => {
    const job = await suspendedOrder(dashboard, "595");
    const page = await dashboard.page({ dark: true, width: 390 });
    const sent: (string | null)[] = [];
    page.on("request", (one) => one.url().endsWith("/events/paid") && sent.push(one.postData()));
    await page.keyboard.press("/");
    await page.getByRole("dialog").getByRole("combobox").fill("order-595");
    await page.getByRole("option", { name: /order 595.*caller’s id/ }).click();
    await button(page, "Send “paid”").first().dblclick();
    await page.getByLabel("Value (JSON)").fill('{"cents": 1,}');
    await inDialog(page, "Line 1, column 12");
    await page.getByLabel("Value (JSON)").press("Control+Enter");
    await page.getByLabel("Value (JSON)").fill(`["it's", 9007199254740993]`);
    await inDialog(page, `skein job send ${job} paid '["it'\\''s",9007199254740993]'`);
    expect([await violations(page), await scrollsSideways(page)]).toEqual([[], false]);
    await submit(page).dblclick();
    await dashboard.ended(job);
    // The outcome outlasts the button.
    await button(page, "Send “paid”").first().waitFor({ state: "detached" });
    await inDialog(page, "The event was delivered.");
    expect(sent).toEqual([`{"value":["it's",9007199254740993],"task":0,"keepFirst":true}`]);
    const { result } = await dashboard.client.task(job, 0);
    expect(result).toMatchObject(["it's", { of: "9007199254740993" }]);
  });

  test("an event that is edited after a lost response is reported as unused, and one for a cancelled job as late", async () => {
    const page = await pageAt(`/jobs/${await suspendedOrder(dashboard, "a")}`);
    await loseResponse(page, "**/events/paid");
    await button(page, "Send “paid”").first().click();
    await page.getByLabel("Value (JSON)").fill('"<img src=x>"');
    await submit(page).click();
    await inDialog(page, "The event may have arrived.");
    await page.getByLabel("Value (JSON)").fill("2");
    await submit(page).click();
    await inDialog(page, "was not used");
    await inDialog(page, '"<img src=x>"');
    await expectErrorResponses("503");

    const other = await suspendedOrder(dashboard, "b");
    await page.goto(`${dashboard.cluster.url}/jobs/${other}`);
    await button(page, "Send “paid”").first().click();
    await dashboard.client.cancelJob(other);
    await submit(page).click();
    await inDialog(page, "The event came too late.");
  });

  test("an enqueue creates one job despite a lost response and a reopened dialog, and says what became of it", async () => {
    const page = await pageAt("/jobs");
    const fillIn = async (input: string) => {
      await page.getByRole("button", { name: /^Enqueue$/ }).click();
      await page.getByRole("dialog").getByRole("combobox").selectOption("ship");
      await page.getByLabel("Input (JSON)").fill(input);
    };
    await loseResponse(page, "**/v1/enqueue");
    await fillIn("[9007199254740993]");
    await submit(page).click();
    await inDialog(page, "The outcome is unknown.");
    await button(page, "Go back").click();
    await fillIn("2");
    await page.getByLabel("Caller’s id (optional)").press("Enter");
    await page.keyboard.press("Enter");
    await inDialog(page, "An earlier try has created the job.");
    await inDialog(page, "does not match the task's schema");
    expect(await violations(page)).toEqual([]);
    expect(await jobsOf("task:ship")).toHaveLength(1);
    await expectErrorResponses("503");

    await page.getByRole("link", { name: "Open the job" }).click();
    await button(page, "Enqueue again").click();
    expect(await page.getByLabel("Input (JSON)").inputValue()).toBe("[\n  9007199254740993\n]");
    await page.getByLabel("Input (JSON)").fill("-5");
    await inDialog(page, " -- ship -5");
    await submit(page).dblclick();
    await inDialog(page, "The task has refused the input.");
    expect(await jobsOf("task:ship")).toHaveLength(2);
  });

  test("a retry from a step asks about the later steps, and creates one job despite a lost response", async () => {
    const job = await failedJob("ship", "s1");
    const page = await pageAt(`/jobs/${job}`);
    await button(page, "Retry from a step").click();
    await page.getByRole("dialog").getByRole("combobox").selectOption("print label");
    await submit(page).click();
    await page.getByRole("radiogroup").getByText("<b>notify</b>").waitFor();
    await page.getByRole("radio", { name: "Keep them" }).check();
    await inDialog(page, `skein job retry ${job} --from 'print label' --later keep`);
    expect(await violations(page)).toEqual([]);
    await loseResponse(page, "**/retry");
    await submit(page).click();
    await inDialog(page, "The retry may exist.");
    await submit(page).click();
    await inDialog(page, "The job has already been retried.");
    await expectErrorResponses("409", "503");

    expect(await jobsOf("task:ship callerId:s1")).toHaveLength(2);
    const retry = await dashboard.client.namedJob("ship", "s1", { waitMs: 60_000 });
    const before = (await dashboard.client.steps(job)).items;
    const after = (await dashboard.client.steps(retry.id)).items;
    const repeated = before.filter(({ value }) => !after.some((one) => one.value === value));
    expect(repeated.map(({ name }) => name)).toEqual(["print label"]);
  });

  test("a job that was undone is retried only from the start", async () => {
    const job = await failedJob("trip", "t1");
    const page = await pageAt(`/jobs/${job}`);
    await button(page, "Retry from a step").click();
    await inDialog(page, `skein job retry ${job} --from-start`);
    await submit(page).click();
    await inDialog(page, "runs from the start");
    expect(await jobsOf("task:trip")).toHaveLength(2);
  });

  test("a retry from the start asks before it repeats a step that has once", async () => {
    const { client } = dashboard;
    await client.enqueue({ jobs: [{ task: "trip", id: "t2", input: { isPaid: true } }] });
    const { id } = await client.namedJob("trip", "t2", { waitMs: 60_000 });
    const page = await pageAt(`/jobs/${id}`);
    await button(page, "Retry 1 task from the start").click();
    await inDialog(page, 'repeats steps that have once: "pay"');
    expect((await client.job(id)).retriedBy).toBeUndefined();

    await button(page, "Retry anyway").click();
    await expect.poll(async () => (await client.job(id)).retriedBy).toBeDefined();
    await expectErrorResponses("409");
  });

  test("a retry from a step is forced only after its risk was accepted", async () => {
    const { client } = dashboard;
    await client.enqueue({ jobs: [{ task: "trip", id: "t3", input: { isPaid: true } }] });
    const { id } = await client.namedJob("trip", "t3", { waitMs: 60_000 });
    const page = await pageAt(`/jobs/${id}`);
    await button(page, "Retry from a step").click();
    await inDialog(page, "This job was undone");
    await submit(page).click();
    await inDialog(page, 'repeats steps that have once: "pay"');
    expect(await submit(page).getAttribute("aria-disabled")).toBe("true");

    await page.getByLabel("Retry anyway").check();
    await submit(page).click();
    await inDialog(page, "runs from the start");
    await expectErrorResponses("409");
  });

  test("the retry of a superseded job asks first", async () => {
    const job = await failedJob("ship", "s2");
    const later = { task: "ship", id: "s2", input: { parcel: 2 }, reuseId: true };
    await dashboard.client.enqueue({ jobs: [later] });
    const page = await pageAt(`/jobs/${job}`);
    await button(page, "Retry 1 task").click();
    await inDialog(page, "was superseded by job");
    await button(page, "Retry anyway").click();
    await page.getByText("Retry of").waitFor();
    await expectErrorResponses("409");
  });

  test("a viewer sees no button for an action, and a submitter sends an event to any named job", async () => {
    const [order, failed] = [await suspendedOrder(dashboard, "v"), await failedJob("ship", "v")];
    const viewer = await dashboard.pageOf(await dashboard.token("vic", "viewer"));
    for (const [path, text] of [
      [`/jobs/${order}`, "skein job send"],
      [`/jobs/${failed}`, "<b>notify</b>"],
      ["/jobs", "ship"],
    ] as const) {
      await viewer.goto(dashboard.cluster.url + path);
      await viewer.getByTitle("Logged in as").waitFor();
      await viewer.getByRole("main").getByText(text).first().waitFor();
      expect(await viewer.getByRole("button", { name: /^(Send|Enqueue|Retry)/ }).count()).toBe(0);
    }
    const submitter = await dashboard.pageOf(await dashboard.token("sue", "submitter"));
    await submitter.goto(`${dashboard.cluster.url}/jobs/${order}`);
    await button(submitter, "Send “paid”").first().click();
    await submit(submitter).click();
    await inDialog(submitter, "The event was delivered.");
  });

  test("a flow's timeline shows its tries, child, deploy and logs, and follows it to its undo", async () => {
    const tour = await openTour(dashboard, customer);
    const page = await dashboard.page({ width: 390 });
    await page.goto(`${dashboard.cluster.url}/jobs/${tour}`);
    const timeline = page.getByRole("region", { name: "Timeline" });
    const row = (text: string) => timeline.getByRole("listitem").filter({ hasText: text });
    await row("try 1").getByText(`Error: The bank did not respond for ${customer}`).waitFor();
    await row("confirm").getByText("succeeded").waitFor();
    await row("Version changed")
      .getByText(/^v\d → v\d$/)
      .waitFor();
    await row("boarded").getByRole("button", { name: "Send" }).waitFor();
    await timeline.getByRole("button", { name: "hotel" }).click();
    await timeline.getByLabel("Value", { exact: true }).getByText("ana@example.com").waitFor();
    await timeline.getByText("booking the hotel").waitFor();
    expect(await timeline.getByText("booking the flight").count()).toBe(0);
    expect([await violations(page), await scrollsSideways(page)]).toEqual([[], false]);
    expect(await page.locator("main img").count()).toBe(0);

    await dashboard.client.cancelJob(tour);
    await timeline.getByLabel("Find a step").fill("undo");
    await row("Undo").getByText("succeeded").waitFor();
  });

  test("the timeline and the command line name the step in which a job is stuck", async () => {
    await dashboard.client.enqueue({ jobs: [{ task: "remind", id: "stuck", input: "fax" }] });
    const { id } = await dashboard.client.namedJob("remind", "stuck");
    const page = await pageAt(`/jobs/${id}`);
    await page.getByRole("listitem").filter({ hasText: "dial" }).getByText("running").waitFor();
    expect((await skein(dashboard.cluster, "job", "get", id)).stdout).toMatch(
      /in step +"dial", for/,
    );
    await dashboard.client.cancelJob(id);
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
    await timeline
      .getByText("caused by: RangeError: no space left")
      .filter({ visible: true })
      .waitFor();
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

  test("a parked job shows its cause and remedy as text, and is released alone or with others", async () => {
    const { cluster, client } = dashboard;
    const app = fileURLToPath(new URL("./billing-app.mjs", import.meta.url));
    cluster.startWorker("billing-1", ["--app", app, "--app-version", "b1"]);
    await until(async () => (await client.apps()).items.length > 1);
    const input = { cache: join(cluster.dir, "cache"), step: "<b>charge</b>" };
    await client.enqueue({ jobs: ["1", "2", "3"].map((id) => ({ task: "bill", id, input })) });
    await until(async () => (await jobsOf("state:parked")).length === 3);
    const { id } = await client.namedJob("bill", "1");
    const page = await pageAt(`/jobs/${id}`);
    const card = page.getByRole("region", { name: "Why it is parked" });
    for (const text of ['before "<b>charge</b>"', "ctx.unrecorded", "version b1"])
      await card.getByText(text).waitFor();
    expect(await violations(page)).toEqual([]);

    writeFileSync(input.cache, "");
    await button(page, "Release").click();
    await card.waitFor({ state: "detached" });
    await page.goto(`${cluster.url}/jobs?filter=task:bill`);
    await page.getByRole("button", { name: "parked 2" }).click();
    await page.getByRole("checkbox").first().check();
    await page.getByRole("button", { name: "Select all 2" }).click();
    await button(page, "Release all").click();
    await button(page, "Release 2 jobs").click();
    await inDialog(page, "2 done, 0 failed.");
    await until(async () => (await jobsOf("task:bill state:succeeded")).length === 3);
  });
});
