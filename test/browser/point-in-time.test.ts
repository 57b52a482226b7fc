// The dashboard in the past (X9), and the Incidents screen.

import type { Page, Request } from "playwright-core";
import { afterAll, afterEach, beforeAll, describe, expect, test } from "vitest";
import { SkeinError, toProblem } from "../../src/protocol/errors.ts";
import { age } from "../../src/text/format.ts";
import type { ReportView } from "../../src/protocol/point-in-time/incident-routes.ts";
import {
  chromiumFound,
  Dashboard,
  scrollsSideways,
  violations,
  type Appearance,
} from "./dashboard.fixture.ts";
import { passNight, type Night } from "./point-in-time.fixture.ts";

let dashboard: Dashboard;
let night: Night;

const markup = `<img src=x onerror="document.title='owned'"> ${"w".repeat(70)}`;
const patiently = { timeout: 120_000 };
const go = (page: Page, path: string) => page.goto(dashboard.cluster.url + path);
const then = (path: string) => `${path}${path.includes("?") ? "&" : "?"}at=${night.at}`;
const atOf = (page: Page) => new URL(page.url()).searchParams.get("at");
const shows = (page: Page, text: string | RegExp) =>
  page.getByRole("main").getByText(text).first().waitFor();
const follow = (page: Page, name: string | RegExp) =>
  page.getByRole("link", { name, exact: true }).first().click();

/** Each screen that has a past, with a text that it shows for the moment but not for now. */
const screens = (): readonly (readonly [path: string, shown: string])[] => [
  ["/", "gallery"],
  ["/workers", "2 workers, all active"],
  ["/workers/w2", "active"],
  ["/queues", markup],
  ["/jobs", "0/12"],
  [`/jobs/${night.running}?tab=tasks`, "w2"],
  [`/jobs/${night.waiting}`, "paused"],
  [`/jobs/${night.waiting}/0`, "paused"],
  ["/services", "gallery"],
  ["/services/gallery", "gpu"],
  ["/schedules", "dailies"],
];

async function faultsOf(page: Page): Promise<string[]> {
  return [
    ...(await violations(page)),
    ...((await scrollsSideways(page)) ? ["scrolls sideways"] : []),
    ...((await page.locator("img").count()) > 0 ? ["took text for markup"] : []),
  ].map((fault) => `${page.url()}: ${fault}`);
}

/** Returns a function that lists the API requests that have begun since this call and have not ended. */
function openRequests(page: Page): () => string[] {
  const open = new Set<Request>();
  page.on("request", (request) => open.add(request));
  page.on("requestfinished", (request) => open.delete(request));
  page.on("requestfailed", (request) => open.delete(request));
  return () =>
    [...open].map((one) => new URL(one.url()).pathname).filter((path) => path.startsWith("/v1/"));
}

/** Changes the real answers of a route. */
function amend(page: Page, path: string, change: (answer: Record<string, object>) => object) {
  return page.route(
    ({ pathname }) => pathname === path,
    async (route) => {
      const response = await route.fetch();
      await route.fulfill({ response, json: change(await response.json()) });
    },
  );
}

describe.skipIf(chromiumFound === undefined)("the past (skipped without Chromium)", () => {
  beforeAll(async () => {
    dashboard = await Dashboard.open();
    night = await passNight(dashboard, markup);
  });
  afterAll(() => dashboard[Symbol.asyncDispose]());
  afterEach(async () => {
    await dashboard.closePages();
    expect(await dashboard.complained()).toEqual([]);
  });

  test("a page in the past asks nothing about the present, asks nothing twice, and offers no change", async () => {
    const page = await dashboard.page();
    await page.goto("about:blank");
    await page.clock.install();
    const asked: URL[] = [];
    page.on("request", (request) => asked.push(new URL(request.url())));
    const open = openRequests(page);
    const buttons = new Set<string>();
    const repeated: string[] = [];
    for (const [path, shown] of screens()) {
      const before = asked.length;
      await go(page, then(path));
      await shows(page, shown);
      if (path === "/schedules") {
        await page.getByRole("button", { name: "dailies" }).click();
        await shows(page, "Next runs");
      }
      if (path === "/queues") {
        await page.keyboard.press("/");
        await page.getByPlaceholder("a tenant, a label’s value, a worker").fill("render");
        await page.getByRole("option", { name: /render.*job, running/ }).waitFor();
      }
      await expect.poll(open, patiently).toEqual([]);
      // Every timer that polls would fire in this time.
      await page.clock.fastForward("02:00");
      const offered = page.locator(
        "main button:not(.copy, .chip, [role=tab]), main [type=checkbox]",
      );
      for (const text of await offered.allInnerTexts()) buttons.add(text);
      const urls = asked
        .slice(before)
        .filter(({ pathname }) => pathname !== "/v1/masters")
        .map(String);
      repeated.push(...urls.filter((url, at) => url.includes("/v1/") && urls.indexOf(url) < at));
    }
    const calls = asked.filter(({ pathname }) => pathname.startsWith("/v1/"));
    const ofNow = calls.filter(({ searchParams }) => searchParams.get("at") !== night.at);
    expect(calls.length - ofNow.length).toBeGreaterThan(20);
    // Who is logged in, and which masters the page can fail over to, is decided now. Only the latter is polled.
    expect(new Set(ofNow.map(({ pathname }) => pathname))).toEqual(
      new Set(["/v1/whoami", "/v1/masters"]),
    );
    expect(repeated).toEqual([]);
    // The last one is the dialog's button for closing.
    expect([...buttons]).toEqual(["What did it wait for?", "dailies", ""]);
  });

  test.each<Appearance>([{ dark: true, width: 390 }, {}])(
    "axe finds no fault with the new screens, and none scrolls sideways: %o",
    async (appearance) => {
      const page = await dashboard.page(appearance);
      const found: string[] = [];
      for (const [path, shown] of [
        [then("/"), "gallery"],
        [then(`/jobs/${night.waiting}/0`), "paused"],
        [then("/masters"), "no history"],
        ["/workers?at=yesterday", "is not a valid time"],
        ["/incidents", "in the last week"],
        [`/incidents/${night.incident}`, "when it began"],
      ] as const) {
        await go(page, path);
        await shows(page, shown);
        found.push(...(await faultsOf(page)));
      }
      expect(found).toEqual([]);
    },
  );

  test("the field takes a local time, links and steps keep the past, and Back undoes each", async () => {
    const page = await dashboard.page({ timezone: "Asia/Kolkata" });
    await page.goto("about:blank");
    const open = openRequests(page);
    await go(page, "/workers");
    await shows(page, "1 not active");
    await expect.poll(open, patiently).toContain("/v1/events");
    const wall = Date.parse(night.at);
    const local = new Date(wall + 5.5 * 3_600_000).toISOString().slice(0, 19);
    await page.getByLabel("as of").fill(local.replace(/:00$/, ""));
    await page.getByRole("button", { name: "Show" }).click();
    await page.getByText(`${local.slice(11)} GMT+5:30`).waitFor();
    await shows(page, "all active");
    await expect.poll(open, patiently).toEqual([]);
    const shownWall = () => Date.parse(atOf(page) ?? "");
    await follow(page, "Queues");
    await page.getByRole("heading", { name: "Queues" }).waitFor();
    expect(shownWall()).toBe(wall);
    await page.getByLabel("Time increment").selectOption("1 s");
    await page.getByRole("button", { name: "Step forward" }).click();
    await expect.poll(shownWall, patiently).toBe(wall + 1_000);
    await page.keyboard.press("[");
    await expect.poll(shownWall, patiently).toBe(wall);
    await follow(page, "Back to now");
    await page.getByRole("button", { name: "Pause film" }).waitFor();
    await expect.poll(open, patiently).toContain("/v1/events");
    await page.goBack();
    await page.getByText("Viewing the past").waitFor();
    expect(shownWall()).toBe(wall);
  });

  test("ages count from the moment, and the commands of a screen read that moment", async () => {
    const page = await dashboard.page();
    await page.clock.install();
    await go(page, then(`/jobs/${night.waiting}`));
    const { created } = await dashboard.client.job(night.waiting);
    const before = age(Date.parse(night.at) - Date.parse(created));
    await shows(page, "paused");
    await page.clock.fastForward("30:00");
    expect(await page.locator(`time[datetime="${created}"]`).innerText()).toBe(`${before} ago`);
    await page.keyboard.press("c");
    await page.getByRole("dialog").locator("code").first().waitFor();
    expect(await page.getByRole("dialog").locator("code").allInnerTexts()).toEqual([
      `skein job get ${night.waiting} --at ${night.at}`,
      `skein task get ${night.waiting} --at ${night.at}`,
      `skein why ${night.waiting} --at ${night.at}`,
    ]);
  });

  test("a moment that cannot be shown says why and what to do, and never shows the present", async () => {
    const page = await dashboard.page();
    const alert = page.getByRole("alert");
    await go(page, "/workers?at=2020-01-01T00:00:00Z");
    await alert.getByText(/history on .* begins/).waitFor();
    await alert.getByText("Choose a later time, or open the dashboard of another master").waitFor();
    await go(page, then(`/jobs/${night.later}`));
    await alert.getByText("after the requested time").waitFor();
    await follow(page, "Show the current state");
    await page.getByRole("heading", { name: "upload" }).waitFor();

    const busy = new SkeinError("overloaded", "Eight questions are waiting.", {
      hint: "Wait 5 s.",
    });
    const refusal = { status: 429, headers: { "retry-after": "5" }, json: toProblem(busy) };
    await page.route("**/v1/status?*", (route) => route.fulfill(refusal));
    await go(page, then("/workers"));
    await alert.getByText("Wait 5 s.").waitFor();
    expect(await page.getByRole("table").count()).toBe(0);
    await page.unrouteAll();
    await page.getByRole("button", { name: "Try again" }).click();
    await shows(page, "all active");
    const statuses = (await dashboard.complained()).map((text) => text.slice(0, 3));
    expect([...new Set(statuses)]).toEqual(["410", "429"]);
  });

  test("the band tells of a silence and of a history that contradicts the journal", async () => {
    const page = await dashboard.page({ width: 390 });
    const more = { silentUntil: new Date().toISOString(), contradiction: markup };
    await amend(page, "/v1/status", (status) => ({
      ...status,
      asOf: { ...status["asOf"], ...more },
    }));
    await go(page, then("/queues"));
    await page.locator(".banner").getByText("The cluster may have been down").waitFor();
    await page.locator(".banner").getByText(markup).waitFor();
    await shows(page, "film");
    expect(await faultsOf(page)).toEqual([]);
  });

  test("an event leads to its moment, and a task says what it waited for", async () => {
    const page = await dashboard.page();
    await go(page, "/events?filter=kind:queue.changed");
    const paused = page.getByRole("row").filter({ hasText: "was paused" });
    await paused.getByRole("link", { name: "show the cluster at this time" }).click();
    await page.locator(".why-paused").waitFor();
    expect(atOf(page)).toMatch(/^\d+$/);
    await go(page, `/jobs/${night.waiting}/0`);
    await page.getByRole("button", { name: "What did it wait for?" }).click();
    await page.locator(".waited li").getByText("paused").first().waitFor();
  });

  test("a report has commands to copy, and leads to its worker as it was", async () => {
    const page = await dashboard.page();
    const todo: ReportView["todo"] = [{ text: markup, command: "skein worker cordon w2" }];
    const errors = [{ count: 198, message: markup }];
    await amend(page, "/v1/report", (report) => ({ ...report, todo, errors }));
    await page.context().grantPermissions(["clipboard-read", "clipboard-write"]);
    await follow(page, "Incidents");
    await page.locator(`.incidents a[href="/incidents/${night.incident}"]`).click();
    await page.getByRole("button", { name: "Copy: skein worker cordon w2" }).click();
    await page.getByText("copied").waitFor();
    expect(await page.evaluate(() => navigator.clipboard.readText())).toBe(todo[0]?.command);
    expect(await faultsOf(page)).toEqual([]);
    await follow(page, "worker w2");
    await page.getByRole("heading", { name: "w2" }).waitFor();
    expect(atOf(page)).toBe((await dashboard.client.report({ incident: night.incident })).since);
  });

  test("any span gets a report, and the Overview points to an incident only while it goes on", async () => {
    const page = await dashboard.page({ timezone: "UTC" });
    await follow(page, "Incidents");
    await page.getByLabel("Since").fill(night.at.slice(0, 19).replace(/:00$/, ""));
    await page.getByRole("button", { name: "Create report" }).click();
    // The span begins before the loss, so the link names the later time to which it leads.
    await page.getByRole("link", { name: /^worker w2 at \d\d:\d\d:\d\d$/ }).waitFor();
    const [lost] = (await dashboard.client.incidents()).items;
    const items = [
      { ...lost, id: "1", until: night.at },
      { ...lost, id: night.incident, until: null },
    ];
    await amend(page, "/v1/incidents", () => ({ items }));
    await go(page, "/");
    await follow(page, "Read the report");
    await page.waitForURL(`**/incidents/${night.incident}`);
  });
});
