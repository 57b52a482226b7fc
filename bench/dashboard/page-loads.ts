/** Times a page in Chromium until its content is visible. The clock is the page's own. */
import { setTimeout as sleep } from "node:timers/promises";
import type { Browser, BrowserContextOptions, Page as Tab } from "playwright-core";
import { viewport } from "./browser.ts";

/** A visible element that matches the selector, and contains the text. */
type Content = readonly [selector: string, text?: string];

export interface TimedPage {
  readonly what: string;
  readonly path: string;
  readonly shows: readonly Content[];
  /** If it is set, the time runs from this input on the loaded page until its own content is visible. */
  readonly input?: {
    readonly give: (tab: Tab) => Promise<void>;
    readonly shows: readonly Content[];
  };
}

const boundMs = 15_000;
/** A new context starts processes of its own, which a browser that is already open has. */
const tabStartMs = 1_500;

/**
 * Runs before the page's script. A request counts as open until its JSON has arrived, so the event stream holds up
 * nothing. Content counts only while none is open, because a page fills in its figures and charts last, and keeps the
 * previous ones meanwhile.
 */
const watcher = `{
  let open = 0;
  const refused = [];
  const send = fetch;
  globalThis.fetch = async (...args) => {
    open++;
    try {
      const response = await send(...args);
      const isEmptyLog = response.status === 404 && response.url.includes("/logs?");
      if (response.status >= 400 && !isEmptyLog) refused.push(response.status + " " + response.url);
      if (response.headers.get("content-type")?.includes("json")) await response.clone().blob();
      return response;
    } finally {
      open--;
    }
  };
  globalThis.inputAt = 0;
  for (const name of ["input", "click"])
    addEventListener(name, (event) => (globalThis.inputAt = event.timeStamp), true);
  const isShown = ([selector, text = ""]) =>
    [...document.querySelectorAll(selector)].some(
      (one) => one.textContent.includes(text) && one.checkVisibility(),
    );
  const frame = () => new Promise(requestAnimationFrame);
  globalThis.msUntilShown = async (contents) => {
    for (let calmFrames = 0; calmFrames < 2; ) {
      await frame();
      const missing = contents.filter((one) => !isShown(one));
      const isLoading = open > 0 || isShown([".loading"]);
      calmFrames = !isLoading && missing.length === 0 ? calmFrames + 1 : 0;
      if (refused.length > 0) throw new Error("the master responded with " + refused.join(", "));
      if (performance.now() > ${boundMs})
        throw new Error(open + " requests are open, and it lacks " + JSON.stringify(missing));
    }
    return performance.now() - globalThis.inputAt;
  };
}`;

/** Returns the milliseconds of the first load, which has an empty cache, and then those of the later ones. */
export async function timeLoads(
  browser: Browser,
  session: BrowserContextOptions,
  page: TimedPage,
  laterLoads: number,
): Promise<number[]> {
  const context = await browser.newContext({ viewport, ...session });
  try {
    await context.addInitScript(watcher);
    const tab = await context.newPage();
    await sleep(tabStartMs);
    const all: number[] = [];
    while (all.length <= laterLoads) all.push(Math.round(await timeLoad(tab, page)));
    return all;
  } finally {
    await context.close();
  }
}

async function timeLoad(tab: Tab, { path, shows, input }: TimedPage): Promise<number> {
  const msUntil = async (contents: readonly Content[]) =>
    Number(await tab.evaluate(`msUntilShown(${JSON.stringify(contents)})`));
  await tab.goto(path, { waitUntil: "commit" });
  const loadMs = await msUntil(shows);
  if (!input) return loadMs;
  await input.give(tab);
  return msUntil(input.shows);
}
