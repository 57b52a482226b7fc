// The screens for services, with real replicas and a real gateway.

import type { Page } from "playwright-core";
import type { Skein } from "skein";
import { createClient } from "skein/client";
import { afterAll, afterEach, beforeAll, describe, expect, test } from "vitest";
import {
  chromiumFound,
  Dashboard,
  scrollsSideways,
  showsBackticks,
  violations,
  type Appearance,
} from "./dashboard.fixture.ts";
import { serveSite, startGateway, type Gateway } from "./services.fixture.ts";

let dashboard: Dashboard;
let skein: Skein;
let gateway: Gateway;

const markup = `<img src=x onerror="document.title='owned'">`;
/** No worker has a GPU, so a service with this code starts no process. */
const nowhere = {
  code: { kind: "command" as const, argv: ["echo", markup, "x".repeat(300)] },
  needs: { amounts: { gpu: 1_000 } },
};
const patiently = { timeout: 120_000 };

const serve = (settings: Parameters<typeof serveSite>[2]) =>
  serveSite(dashboard.cluster, skein, settings);
const answerOf = async (path: string) => (await fetch(gateway.url + path)).text();
/** It stays at the master where the page has logged in. */
const go = (page: Page, path: string) => page.goto(new URL(path, page.url()).href);
const versionOn = (page: Page, number: number) =>
  page.getByRole("listitem", { name: `v${number}`, exact: true });

/** Clicks a button, and then the one that confirms it. */
async function confirm(page: Page, name: string, verb = name): Promise<void> {
  await page.getByRole("button", { name, exact: true }).click();
  await page.getByRole("dialog").getByRole("button", { name: verb, exact: true }).click();
  await page.getByRole("dialog").waitFor({ state: "hidden" });
}

describe.skipIf(chromiumFound === undefined)("services (skipped without Chromium)", () => {
  beforeAll(async () => {
    dashboard = await Dashboard.open({ workers: 1, masters: 2, workerArgs: ["--memory", "8GiB"] });
    skein = await dashboard.cluster.connect();
    gateway = await startGateway(dashboard.cluster, skein);
    await serve({ name: "web", routes: ["/web"], env: { SECRET: "hunter2" } });
    await expect(serve({ name: "web", env: { CRASH: markup } })).rejects.toThrow("did not start");
    await expect(serve({ name: "broken", env: { CRASH: "x".repeat(300) } })).rejects.toThrow(
      "did not start",
    );
    await dashboard.client.setService("stuck", { ...nowhere, routes: ["/a&b'c"] });
  }, 240_000);
  afterEach(async () => {
    await dashboard.closePages();
    // A standby sends the page on to the leader with this error.
    const complaints = await dashboard.complained();
    expect(complaints.filter((one) => !/^503 \S+( .*not_leading|$)/.test(one))).toEqual([]);
  });
  afterAll(async () => {
    await gateway[Symbol.asyncDispose]();
    await skein[Symbol.asyncDispose]();
    await dashboard[Symbol.asyncDispose]();
  });

  test.each<Appearance>([{ width: 390 }, {}, { dark: true }])(
    "axe finds no fault with their screens, and none scrolls sideways: %o",
    async (appearance) => {
      const [version] = (await dashboard.client.service("web")).versions;
      const page = await dashboard.page(appearance);
      const found: string[] = [];
      const check = async (name: string) => {
        found.push(...(await violations(page)).map((one) => `${name}: ${one}`));
        if (await scrollsSideways(page)) found.push(`${name} scrolls sideways`);
      };
      for (const [path, shown] of [
        ["/", "stuck"],
        ["/services", "stuck"],
        [`/jobs/${version?.job}`, "of the service"],
        ["/services/stuck", "Add a worker with enough capacity"],
        ["/services/web", "v1 listens"],
      ] as const) {
        await go(page, path);
        await page.getByText(shown).first().waitFor({ state: "attached" });
        await check(path);
      }
      await page.getByRole("button", { name: "Scale" }).click();
      await page.getByLabel("At least").waitFor();
      await check("the dialog");
      expect(found).toEqual([]);
    },
  );

  test("the overview leads to a service that has failed, though no job was ever submitted", async () => {
    const page = await dashboard.page();
    const attention = page.getByRole("region", { name: "Needs attention" });
    await attention.getByRole("link", { name: /broken has no working version/ }).click();
    await page.getByRole("heading", { level: 1, name: "broken" }).waitFor();
    await page.getByRole("region", { name: "Why" }).getByText("skein logs broken").waitFor();
  });

  test("failures, output, commands and routes stay text, and variables show only their names", async () => {
    const page = await dashboard.page();
    await go(page, "/services/web");
    await versionOn(page, 2).getByText(markup).waitFor();
    expect(await showsBackticks(page)).toBe(false);
    await page.getByRole("group", { name: "Output source" }).getByText("v2").click();
    await page.getByRole("log").getByText(markup).first().waitFor();
    expect(await versionOn(page, 1).innerText()).toContain("env SECRET");
    expect(await page.content()).not.toContain("hunter2");
    expect(await page.locator("main img").count()).toBe(0);
    await go(page, "/services/stuck");
    await versionOn(page, 1).getByText("<img src=x").waitFor();
    await page.getByText("/a&b'c").waitFor();
    expect(await page.locator("main img").count()).toBe(0);
  });

  test("rates and output follow the calls, which only the leader counts, also on a page of a standby", async () => {
    const [standby] = await dashboard.cluster.standbys();
    const page = await dashboard.pageOf(await dashboard.token("wall", "viewer"), {}, standby?.url);
    await go(page, "/services/web");
    await page.getByText("v1 listens").waitFor();
    const failed = page.getByRole("region", { name: "Failed calls" }).locator(".value");
    expect(await failed.innerText()).toBe("0/s");
    await expect
      .poll(() => answerOf("/web/broken").then(() => failed.innerText()), patiently)
      .not.toBe("0/s");
    await page.getByRole("log").getByText("no such frame").first().waitFor();
  });

  test("a deploy shows as it goes on, and the buttons take it back and return to a chosen version", async () => {
    await serve({ name: "shop", routes: ["/shop"], replicas: 2 });
    const page = await dashboard.page();
    await go(page, "/services/shop");
    await versionOn(page, 1).getByText("current").waitFor();
    await dashboard.client.setService("shop", { env: { HOLD: "1" } });
    await page.getByText("v2 is being deployed: 1 of 2 replicas is ready").waitFor();
    await confirm(page, "Roll back", "Roll back to v1");
    await versionOn(page, 2).getByText("rolled back").waitFor();
    await page.getByRole("link", { name: "v2/0" }).waitFor({ state: "detached" });
    expect(await answerOf("/shop")).toBe("v1");

    await confirm(page, "Restart");
    await page.getByText("shop v3 is ready").waitFor();
    await expect.poll(() => answerOf("/shop"), patiently).toBe("v3");
    await confirm(page, "Roll back to v1");
    await page.getByText("shop v1 is ready").waitFor();
    await expect.poll(() => answerOf("/shop"), patiently).toBe("v1");

    await page.getByRole("link", { name: "Events" }).click();
    await page.getByRole("group", { name: "Filter" }).getByText("Services").click();
    const row = page.getByRole("row", { name: /shop is rolling back to v1/ }).first();
    await row.getByRole("link", { name: "shop" }).click();
    await confirm(page, "Remove", "Remove shop");
    await page.getByRole("link", { name: "web", exact: true }).waitFor();
    await page.getByRole("link", { name: "shop", exact: true }).waitFor({ state: "detached" });
    await page.goBack();
    await page.getByText("No service is named shop").waitFor();
  }, 240_000);

  test("the search finds a service by its route, and scaling sends no range that is upside down", async () => {
    const page = await dashboard.page();
    await page.keyboard.press("/");
    await page.getByRole("combobox").fill("/a&b");
    await page.getByRole("option", { name: /^stuck/ }).waitFor();
    await page.keyboard.press("Enter");
    await page.getByRole("button", { name: "Scale" }).click();
    await page.getByLabel("At least").fill("2");
    await page.keyboard.press("Enter");
    await page.getByText("must not exceed").waitFor();
    await page.getByLabel("At most", { exact: true }).fill("5");
    await page.keyboard.press("Enter");
    await page.getByText("0/2 (2..5)").waitFor();
  });

  test("the job of a version leads to its service, offers no action, and does not look stuck", async () => {
    const page = await dashboard.page();
    const main = page.getByRole("main");
    await go(page, "/jobs");
    const row = page.getByRole("row", { name: /web@2/ });
    expect(await row.getByRole("checkbox").isDisabled()).toBe(true);
    expect(await row.innerText()).not.toMatch(/waiting|running/);
    await row.getByRole("link", { name: "web@2" }).click();
    await page.getByText("When each attempt ran").waitFor();
    expect(await main.innerText()).not.toMatch(/wait|Cancel|Retry|% done/);
    await page.getByRole("tab", { name: "Tasks" }).click();
    await page.getByRole("cell", { name: "unused" }).waitFor();
    await main.getByRole("link", { name: "web", exact: true }).click();
    await page.getByRole("heading", { name: "Versions" }).waitFor();
    await page.getByRole("link", { name: "Queues" }).click();
    await page.getByRole("heading", { name: "Queues" }).waitFor();
    expect(await main.innerText()).not.toContain(":services");
  });

  test("only the owner of a service and operators are offered its actions", async () => {
    const ana = await dashboard.token("ana", "submitter");
    await createClient({ masters: dashboard.cluster.urls, token: ana }).setService("hers", nowhere);
    const tokens = {
      ana,
      viewer: await dashboard.token("vic", "viewer"),
      operator: await dashboard.token("olga", "operator"),
    };
    const offered: string[] = [];
    for (const [who, token] of Object.entries(tokens)) {
      const page = await dashboard.pageOf(token);
      for (const name of ["hers", "web"]) {
        await go(page, `/services/${name}`);
        await page.getByTitle("Logged in as").waitFor();
        await page.getByRole("heading", { name: "Versions" }).waitFor();
        const buttons = page.getByRole("button", { name: /^(Scale|Restart|Remove|Deploy v)/ });
        offered.push(`${who} ${name} ${await buttons.count()}`);
      }
      await page.close();
    }
    expect(offered.join(", ")).toBe(
      "ana hers 3, ana web 0, viewer hers 0, viewer web 0, operator hers 3, operator web 4",
    );
  });
});
