// The contact sheet and a task's downloads, with files on a real worker.

import { randomBytes } from "node:crypto";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Page } from "playwright-core";
import { afterAll, afterEach, beforeAll, describe, expect, test } from "vitest";
import { packPixels } from "../../examples/film/pixels.ts";
import { tilesOf } from "../../examples/film/tasks-core.ts";
import { assembleFilm, renderTileTask } from "../../examples/film/tasks.ts";
import { make } from "../processes/data/file-tasks.ts";
import {
  chromiumFound,
  Dashboard,
  scrollsSideways,
  violations,
  type Appearance,
} from "./dashboard.fixture.ts";

let dashboard: Dashboard;
let folder: string;
let job: string;
let page: Page;

/** Noise does not shrink, so this is a blob that the worker keeps. */
const frame = Buffer.from(packPixels(randomBytes(200 * 150 * 3), 200), "base64");
const waitFor = (file: string) => `until [ -e ${folder}/${file} ]; do sleep 0.1; done`;
const open = (path: string) => page.goto(`${dashboard.cluster.url}/jobs/${path}`);
const sheet = () => page.getByRole("region", { name: "Images" });
/** Each cell's mark, or the width of the image that the browser has decoded. */
const cells = () =>
  sheet()
    .locator(".picture")
    .evaluateAll((all) =>
      all.map((one) => one.querySelector("img")?.naturalWidth ?? one.textContent.slice(1)),
    );

async function download(name: string) {
  const saved = page.waitForEvent("download");
  await page.getByRole("button", { name: `Download ${name}` }).click();
  const file = await saved;
  return [file.suggestedFilename(), readFileSync(await file.path(), "base64")];
}

describe.skipIf(chromiumFound === undefined)("images and files (skipped without Chromium)", () => {
  beforeAll(async () => {
    folder = mkdtempSync(join(tmpdir(), "skein-images-"));
    writeFileSync(join(folder, "frame"), frame);
    dashboard = await Dashboard.open({ workers: 1, masters: 1, cpus: 2 });
    page = await dashboard.page();
  });
  afterEach(async () => expect(await dashboard.complained()).toEqual([]));
  afterAll(async () => {
    await dashboard[Symbol.asyncDispose]();
    rmSync(folder, { recursive: true });
  });

  test("the sheet shows each image as its task ends, and marks those that are missing", async () => {
    const script = `cd "$SKEIN_OUT"; case {} in
      0) echo '<svg xmlns="http://www.w3.org/2000/svg"/>' > a.png;;
      1) exit 1;;
      2) ${waitFor("first")}; mkdir sub; cp ${folder}/frame sub/a.png; cp sub/a.png '<b>${"long".repeat(30)}';;
      3) ${waitFor("first")}; head -c 20 ${folder}/frame > a.png;;
      4) ${waitFor("last")}; cp ${folder}/frame a.png;; esac`;
    ({ id: job } = await dashboard.job(script, { tasks: 5 }));
    await Promise.all([page.waitForResponse(/tasks\/0\/image/), open(job)]);
    await page.getByText("1 task failed").waitFor();
    expect(await sheet().count()).toBe(0);
    writeFileSync(join(folder, "first"), "");
    await expect
      .poll(cells)
      .toEqual(["no image", "failed", 200, "damaged", expect.stringMatching(/running|assigned/)]);
    writeFileSync(join(folder, "last"), "");
    await expect.poll(cells).toEqual(["no image", "failed", 200, "damaged", 200]);
  });

  const appearances: Appearance[] = [{ width: 390 }, {}, { dark: true }];
  test.each(appearances)("the sheet and the files pass axe: %o", async ({ dark, width = 1440 }) => {
    await page.emulateMedia({ colorScheme: dark ? "dark" : "light" });
    await page.setViewportSize({ width, height: 900 });
    await open(job);
    await expect.poll(cells).toEqual(["no image", "failed", 200, "damaged", 200]);
    expect([await violations(page), await scrollsSideways(page)]).toEqual([[], false]);
    await sheet().getByRole("link", { name: "task 2" }).click();
    await page.getByText("2 files").waitFor();
    expect([await violations(page), await scrollsSideways(page)]).toEqual([[], false]);
  });

  test("a file is downloaded whole, and a download that fails says why", async () => {
    await open(`${job}/2`);
    expect(await download("sub/a.png")).toEqual(["sub_a.png", frame.toString("base64")]);
    const json = {
      type: "urn:skein:error",
      status: 404,
      code: "not_found",
      detail: "It is not stored.",
    };
    await page.route(/\/payloads\/|\/4\/image/, (route) =>
      route.fulfill({ status: 404, json, contentType: "application/problem+json" }),
    );
    await page.getByRole("button", { name: "Download <b>" }).click();
    await page.getByText("The file was not saved. It is not stored.").waitFor();
    await open(job);
    await expect.poll(cells).toEqual(["no image", "failed", 200, "damaged", "gone"]);
    await page.unrouteAll();
  });

  test("an image that cannot be read now is marked, and shows once it can", async () => {
    const json = {
      type: "urn:skein:error",
      status: 503,
      code: "worker_away",
      detail: "Its worker is away.",
    };
    await page.route(/\/4\/image/, (route) =>
      route.fulfill({ status: 503, json, contentType: "application/problem+json" }),
    );
    await open(job);
    await expect.poll(cells).toEqual(["no image", "failed", 200, "damaged", "unavailable"]);
    await page.unrouteAll();
    await expect.poll(cells).toEqual(["no image", "failed", 200, "damaged", 200]);
    for (const complaint of await dashboard.complained()) expect(complaint).toContain(json.detail);
  });

  test("the files of a result that is too large for the journal are listed too", async () => {
    const { id } = await dashboard.job(
      'for n in $(seq 100 249); do printf hi > "$SKEIN_OUT/$n.html"; done',
    );
    await dashboard.ended(id);
    await open(id);
    await page.getByRole("button", { name: "Show all 151" }).click();
    expect(await download("249.html")).toEqual(["249.html", btoa("hi")]);
    expect(await download("result.json")).toContain("result.json");
    expect(await sheet().count()).toBe(0);
  });

  test("a file in a function's result is downloaded, and a silent task shows no error", async () => {
    await using skein = await dashboard.cluster.connect();
    const { id } = await skein.submit(make, 20);
    await dashboard.ended(id);
    await open(id);
    expect(await download("digits")).toEqual(["digits", btoa("0123456789".repeat(2))]);
    await page.getByText("No output to show.").waitFor();
    expect(await page.getByRole("alert").allTextContents()).toEqual([]);
  });

  test("a reused result shows its image, and links to the task that computed it", async () => {
    const script = `cp ${folder}/frame "$SKEIN_OUT"`;
    const cache = { ageMs: 3_600_000 };
    const first = await dashboard.job(script, { cache });
    await dashboard.ended(first.id);
    await open((await dashboard.job(script, { cache, tasks: 2 })).id);
    await page.getByText("1 reused, 1 computed").first().waitFor();
    await expect.poll(cells).toEqual([200, 200]);
    await sheet().getByRole("link", { name: "task 0" }).click();
    await page.getByRole("region", { name: "Reused from" }).getByRole("link").click();
    await page.waitForURL(`**/jobs/${first.id}/0`);
  });

  test("the demo's tiles and its film show", async () => {
    await using skein = await dashboard.cluster.connect();
    const map = await skein.map(
      renderTileTask,
      tilesOf({ frames: 2, size: 32, samples: 1, tiles: 2 }),
    );
    const film = await skein.submit(assembleFilm, { tiles: map.outputs });
    await open(map.id);
    await expect.poll(cells).toEqual([32, 32, 32, 32]);
    await open(film.id);
    await expect.poll(cells).toEqual([32]);
  });

  test("of more than 100,000 tasks, only those in view are loaded, and each can be reached", async () => {
    const script = `[ {} -lt 30 ] || exec sleep 600; cp ${folder}/frame "$SKEIN_OUT"`;
    const { id } = await dashboard.job(script, { tasks: 100_010 });
    await expect.poll(async () => (await dashboard.client.job(id)).counts.succeeded).toBe(30);
    const asked = new Set<string>();
    page.on(
      "request",
      (request) => void (request.url().includes("/image") && asked.add(request.url())),
    );
    await page.setViewportSize({ width: 390, height: 900 });
    await open(id);
    await expect.poll(cells).toEqual(Array.from({ length: 8 }, () => 200));
    await sheet()
      .getByRole("group")
      .evaluate((one) => one.scrollTo(0, one.scrollHeight));
    await sheet().getByRole("link", { name: "ready 99,999" }).waitFor();
    expect((await cells()).length).toBeLessThanOrEqual(10);
    await page.getByLabel("Go to task").fill("999999");
    await sheet().getByRole("link", { name: "ready 100,009" }).waitFor();
    expect(asked.size).toBe(8);
    await page.getByLabel("Go to task").fill("28");
    await sheet().getByRole("link", { name: "task 29" }).waitFor();
    expect(await violations(page)).toEqual([]);
    await dashboard.client.cancelJob(id);
  });
});
