// An open page outlives its master, its session and its network. The masters share a host, and differ in their ports.

import type { Page } from "playwright-core";
import { afterAll, afterEach, beforeAll, describe, expect, test } from "vitest";
import { createClient } from "skein/client";
import { chromiumFound, Dashboard, paste, sessionOf, violations } from "./dashboard.fixture.ts";

let dashboard: Dashboard;

async function logIn(page: Page, master: string): Promise<Page> {
  const { url } = await createClient({
    masters: [master],
    token: dashboard.cluster.token,
  }).loginCode();
  await page.goto(url);
  await page.getByRole("navigation").waitFor();
  return page;
}

/** Returns a function that gives the status with which a master responds to a copy of the page's session. */
async function copySession(page: Page): Promise<(master: string) => Promise<number>> {
  const headers = await sessionOf(page);
  return async (master) => (await fetch(`${master}/v1/whoami`, { headers })).status;
}

const logOut = (page: Page) => page.getByRole("button", { name: "Log out" }).click();

describe.skipIf(chromiumFound === undefined)("an open page (skipped without Chromium)", () => {
  beforeAll(async () => {
    dashboard = await Dashboard.open({ masters: 2, workers: 1 });
  });
  afterEach(() => dashboard.closePages());
  afterAll(() => dashboard[Symbol.asyncDispose]());

  test("at a standby, never shows the standby's own verdict", async () => {
    const [standby] = await dashboard.cluster.standbys();
    const page = await logIn(await dashboard.anonymousPage(), standby?.url ?? "");
    // The page learns of the leader from this route too, which may or may not respond first.
    await page.route("**/v1/masters*", () => {});
    await page.reload();
    expect(await page.getByRole("heading", { level: 1 }).innerText()).toMatch(/^Healthy/);
  });

  test("in a past view, closes when its token is revoked", async () => {
    const page = await dashboard.pageOf(await dashboard.token("wall", "viewer"));
    await page.getByRole("button", { name: "Pause", exact: true }).click();
    await page.getByRole("button", { name: "Step back in time" }).click();
    await page.getByText("Viewing the past").waitFor();
    await page.waitForLoadState("networkidle");
    await dashboard.client.revokeTokens("wall");
    await page.getByText("revoked this token").waitFor();
    await paste(page, "skn_wrong");
    expect(await page.getByRole("alert").innerText()).toBe(
      "The request's token does not belong to this cluster. Check the token, or ask an admin for a new one.",
    );
  });

  test("says that a logout without a master is not confirmed, and can repeat it", async () => {
    const page = await logIn(await dashboard.anonymousPage(), dashboard.cluster.url);
    const statusAt = await copySession(page);
    const other = await page.context().newPage();
    await other.goto(page.url());
    await other.getByRole("navigation").waitFor();
    await page.route("**/v1/logout", (route) => route.abort());
    await logOut(page);
    await other.getByText("You have logged out in another tab.").waitFor();
    await page.getByText("The cluster has not confirmed that the session ended.").waitFor();
    expect(await violations(page)).toEqual([]);
    expect(await statusAt(dashboard.cluster.url)).toBe(200);
    await page.unrouteAll();
    await page.getByRole("button", { name: "Try again" }).click();
    await page.getByText("You have logged out, and the session has ended.").waitFor();
    expect(await statusAt((await dashboard.cluster.leader()).url)).toBe(401);
  });

  test("after a failover, opens rows, offers a live address, outlasts another login, and logs out for good", async () => {
    const { cluster } = dashboard;
    const home = await cluster.leader();
    const page = await logIn(await dashboard.anonymousPage(), home.url);
    const statusAt = await copySession(page);
    await page.getByRole("link", { name: "Masters" }).click();
    for (const url of cluster.urls) await page.getByText(url, { exact: true }).waitFor();
    await home.kill();
    const next = await cluster.leader();

    await page.getByRole("link", { name: "Events" }).click();
    await page
      .locator(".prose", { hasText: /^Worker w1/ })
      .first()
      .click();
    await page.getByRole("heading", { name: "w1" }).waitFor();
    await page.getByRole("button", { name: "Step back in time" }).click();
    await page.getByText("Viewing the past").waitFor();
    const offered = page.url().replace(home.url, next.url);
    await page.getByRole("link", { name: offered }).waitFor();
    expect(await violations(page)).toEqual([]);

    const second = await logIn(await page.context().newPage(), next.url);
    await page.getByRole("link", { name: "Back to now" }).click();
    await page.getByRole("button", { name: "Cordon" }).click();
    await page.getByRole("button", { name: "Uncordon" }).click();
    await page.getByRole("button", { name: "Cordon", exact: true }).waitFor();

    await logOut(page);
    await page.getByText("You have logged out, and the session has ended.").waitFor();
    await page.getByRole("link", { name: next.url }).waitFor();
    expect(await statusAt(next.url)).toBe(401);
    await second.reload();
    await second.getByRole("heading", { name: /Healthy|attention/ }).waitFor();

    await next.kill();
    home.spawn();
    await cluster.leader();
    expect(await statusAt(home.url)).toBe(401);
    await page.getByText("is not responding").waitFor({ state: "detached" });
  });
});
