// The Data screen, with kept values and with a blob that has lost its copies.

import { randomBytes } from "node:crypto";
import { expect, test } from "vitest";
import { chromiumFound, Dashboard, violations } from "./dashboard.fixture.ts";

test.skipIf(chromiumFound === undefined)(
  "the Data screen shows names as text, their copies, and a missing copy (skipped without Chromium)",
  async () => {
    await using dashboard = await Dashboard.open({ workers: 2, machines: true });
    await using skein = await dashboard.cluster.connect();
    const name = "<img src=x>.bin";
    await skein.keep("genome", await skein.put(randomBytes(200_000), { name }));
    await skein.keep("settings", { depth: 3 }, { for: "90d" });
    const page = await dashboard.page();
    await page.getByRole("link", { name: "Data" }).click();
    await page.getByRole("button", { name: "genome" }).click();
    const dialog = page.getByRole("dialog");
    await dialog.getByText(/^on w\d, w\d$/).waitFor();
    expect(await dialog.innerText()).toContain(name);
    expect(await violations(page)).toEqual([]);
    await page.keyboard.press("Escape");

    await page.getByLabel("Name begins with").fill("set");
    await page.getByRole("button", { name: "genome" }).waitFor({ state: "detached" });
    await page.getByRole("button", { name: "settings" }).waitFor();

    // If one worker stayed, the master would soon replace the other's copy.
    await Promise.all(["w1", "w2"].map((id) => dashboard.cluster.killWorker(id)));
    await page.getByText("Under-replicated blobs").click({ timeout: 90_000 });
    await page.getByText(/^away: w\d, w\d$/).waitFor();
    expect(await violations(page)).toEqual([]);
  },
  180_000,
);
