/**
 * Measures the dashboard in a real browser under the same load: first paint, script size, and frame rate
 * while scrolling and zooming. Reports a skip if the dashboard is not built or Chromium is missing.
 */
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { chromium, type Browser, type Page as Tab } from "playwright-core";
import type { ProcessCluster } from "../../test/processes/process-cluster.ts";
import { median } from "../statistics.ts";
import type { World } from "./world.ts";

export interface Painted {
  readonly what: string;
  /** First contentful paint, the median of some loads. */
  readonly ms: number;
}

export interface Frames {
  readonly what: string;
  readonly perSecond: number;
  readonly longestMs: number;
}

export interface Measurements {
  readonly scriptGzipBytes: number;
  readonly paints: readonly Painted[];
  readonly frames: readonly Frames[];
}

export type Page = { readonly skipped: string } | Measurements;

const program = "/usr/bin/chromium";
const built = fileURLToPath(new URL("../../dist/dashboard/", import.meta.url));
export const viewport = { width: 1_280, height: 900 };
export const loads = 5;
const movingMs = 5_000;
/** The timeout for loading all rows or bars. */
const loadingMs = 180_000;
/** The page requests at most this many bars for a whole job. */
const cellsFrom = 20_000;

export async function browse(world: World, log: (line: string) => void): Promise<Page> {
  const skipped = whyNot();
  if (skipped !== undefined) {
    log(`  !!! the page was NOT measured: ${skipped}`);
    return { skipped };
  }
  log("  measuring the page …");
  const browser = await launch();
  try {
    const tab = await browser.newPage({ viewport });
    await logIn(tab, world.cluster);
    const { url } = world.cluster;
    const paints = [
      { what: "Overview", ms: await firstPaint(tab, `${url}/`) },
      { what: "Jobs", ms: await firstPaint(tab, `${url}/jobs`) },
    ];
    const frames = [await scrolled(tab, world), await zoomed(tab, world)];
    return { scriptGzipBytes: scriptBytes(built), paints, frames };
  } finally {
    await browser.close();
  }
}

export function launch(): Promise<Browser> {
  const args = ["--no-sandbox", "--disable-background-networking"];
  // Playwright's own handler would close the browser, and leave the benchmark running.
  return chromium.launch({ executablePath: program, args, handleSIGTERM: false });
}

export function whyNot(): string | undefined {
  if (!existsSync(built)) return "dist/dashboard is missing: there is no dashboard in this build";
  return existsSync(program) ? undefined : `${program} was not found`;
}

export async function logIn(tab: Tab, cluster: ProcessCluster): Promise<void> {
  const answer = await fetch(`${cluster.url}/v1/login-codes`, {
    method: "POST",
    headers: { authorization: `Bearer ${cluster.token}`, "content-type": "application/json" },
    body: "{}",
  });
  if (!answer.ok) throw new Error(`no login code: ${answer.status} ${await answer.text()}`);
  const { url } = (await answer.json()) as { url: string };
  await tab.goto(url);
  await tab.waitForURL((at) => at.pathname === "/");
}

async function firstPaint(tab: Tab, url: string): Promise<number> {
  const all: number[] = [];
  while (all.length < loads) {
    await tab.goto(url, { waitUntil: "load" });
    await tab.locator("h1").first().waitFor();
    const entries = "performance.getEntriesByName('first-contentful-paint')[0]?.startTime ?? NaN";
    all.push(Number(await tab.evaluate(entries)));
  }
  return Math.round(median(all));
}

/** Loads all rows of a long list, then scrolls up and down. */
async function scrolled(tab: Tab, { cluster, jobs }: World): Promise<Frames> {
  await tab.goto(`${cluster.url}/jobs/${jobs.long}?tab=tasks`);
  const table = tab.locator(".table").first();
  await table.waitFor();
  const rows = Number(await table.getAttribute("aria-rowcount")) - 1;
  const seen = await loadedRows(tab, rows);
  await tab.mouse.move(640, 600);
  let turn = 0;
  const move = async (): Promise<void> => {
    await tab.mouse.wheel(0, turn++ % 60 < 30 ? -9_000 : 9_000);
  };
  return { what: `scrolling ${whole(seen)} rows`, ...(await framesWhile(tab, move)) };
}

/** Scrolls to the bottom until all rows have loaded, and returns how many did. */
async function loadedRows(tab: Tab, rows: number): Promise<number> {
  const endAt = performance.now() + loadingMs;
  let seen = 0;
  while (seen < rows && performance.now() < endAt) {
    const last = await tab.evaluate(`(() => {
      const table = document.querySelector(".table");
      table.scrollTop = table.scrollHeight;
      return Number([...table.querySelectorAll("[data-index]")].at(-1)?.dataset.index ?? -1);
    })()`);
    seen = Math.max(seen, Number(last) + 1);
    await sleep(16);
  }
  return seen;
}

/**
 * Zooms the wide job's stream with the keyboard. Selects nearly all of it first, to get bars instead of
 * cells.
 */
async function zoomed(tab: Tab, { cluster, jobs }: World): Promise<Frames> {
  await tab.goto(`${cluster.url}/jobs/${jobs.wide}?tab=stream`);
  const canvas = tab.locator(".canvas-frame canvas").first();
  await canvas.waitFor();
  const box = await canvas.boundingBox();
  if (!box) throw new Error("the task stream has no size");
  const y = box.y + 40;
  await tab.mouse.move(box.x + 122, y);
  await tab.mouse.down();
  await tab.mouse.move(box.x + box.width - 3, y, { steps: 4 });
  await tab.mouse.up();
  const bars = await barsShown(tab);
  await canvas.focus();
  let turn = 0;
  const move = async (): Promise<void> => {
    await tab.keyboard.press(turn++ % 2 === 0 ? "+" : "-");
  };
  return { what: `zooming ${whole(bars)} bars`, ...(await framesWhile(tab, move)) };
}

/** Waits for the bars and counts them. The page requests more than `cellsFrom` only after a zoom. */
async function barsShown(tab: Tab): Promise<number> {
  const caption = tab.locator(".stream figcaption span").first();
  const said = async () => (await caption.textContent()) ?? "";
  const bars = (text: string) => Number(/^[\d,]+/.exec(text)?.[0].replaceAll(",", ""));
  const before = await said();
  const endAt = performance.now() + loadingMs;
  while (bars(before) > cellsFrom && (await said()) === before && performance.now() < endAt) {
    await sleep(100);
  }
  return bars(await said());
}

/** Counts animation frames inside the page while `move` runs. */
async function framesWhile(tab: Tab, move: () => Promise<void>) {
  await tab.evaluate(`
    globalThis.seen = [];
    const look = (at) => { globalThis.seen.push(at); requestAnimationFrame(look); };
    requestAnimationFrame(look);
  `);
  const endAt = performance.now() + movingMs;
  while (performance.now() < endAt) {
    await move();
    await sleep(16);
  }
  const seen = (await tab.evaluate("globalThis.seen")) as number[];
  const gaps = seen.slice(1).map((at, i) => at - (seen[i] ?? at));
  const ms = (seen.at(-1) ?? 0) - (seen[0] ?? 0);
  return {
    perSecond: Math.round(((seen.length - 1) * 1_000) / ms),
    longestMs: Math.round(Math.max(...gaps)),
  };
}

const whole = (value: number): string => value.toLocaleString("en-US");

function scriptBytes(folder: string): number {
  return readdirSync(folder, { recursive: true, encoding: "utf8" })
    .filter((file) => file.endsWith(".js.gz"))
    .reduce((sum, file) => sum + readFileSync(join(folder, file)).length, 0);
}
