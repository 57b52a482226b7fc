/** `npm run bench -- dashboard --app [--quick]`: how long each page takes to load when an application has run many jobs. */
import type { Browser } from "playwright-core";
import { Closer } from "../../src/lib/closer.ts";
import { shortId } from "../../src/protocol/text.ts";
import { ProcessCluster } from "../../test/processes/process-cluster.ts";
import { figure, medianOf, type Row } from "../rows.ts";
import { runSuite } from "../suite.ts";
import { launch, loads, logIn, whyNot } from "./browser.ts";
import { timeLoads, type TimedPage } from "./page-loads.ts";
import { fill, type Filled, type ShopSize } from "./shop-world.ts";
import { shop } from "./shop.ts";

const wholeSize: ShopSize = { ended: 1_000_000, waiting: 3_000 };
const quickSize: ShopSize = { ended: 2_000, waiting: 30 };
const goal = { atMost: 1_000 };

export function runAppPages(args: readonly string[]): Promise<void> {
  return runSuite("app-pages", args, (quick) => ({
    pages: () => (quick ? measure(quickSize, 1) : measure(wholeSize, loads)),
  }));
}

async function measure(size: ShopSize, laterLoads: number): Promise<Row[]> {
  const skipped = whyNot();
  if (skipped !== undefined) throw new Error(`The pages cannot be measured: ${skipped}.`);
  await using open = new Closer();
  const cluster = open.use(await ProcessCluster.start({ workers: 0 }));
  const browser = await launch();
  open.defer(() => browser.close());
  // A login shows the overview. After the filling, that would be its first load.
  const session = await sessionOf(browser, cluster);
  const filled = await fill(open, cluster, size);
  const { jobsPerSecond: value } = filled;
  const what = `running ${figure(size.ended)} jobs of ${shop.names} tasks`;
  const rows: Row[] = [{ what, value, unit: "/s", samples: [value] }];
  for (const page of pagesOf(filled)) {
    try {
      const times = await timeLoads(browser, session, page, laterLoads);
      console.error(`  ${page.what}: ${times.join(", ")} ms`);
      rows.push(...rowsOf(page, times));
    } catch (error) {
      // The filling takes minutes, so one broken page must not cost the figures of the others.
      console.error(`  !!! the page "${page.what}" was NOT measured: ${String(error)}`);
      process.exitCode = 1;
    }
  }
  return rows;
}

async function sessionOf(browser: Browser, cluster: ProcessCluster) {
  const tab = await browser.newPage();
  await logIn(tab, cluster);
  const storageState = await tab.context().storageState();
  const baseURL = new URL(tab.url()).origin;
  await tab.close();
  return { storageState, baseURL };
}

function pagesOf({ old, flow }: Filled): TimedPage[] {
  const figures = [[".task-table tbody tr", "task-"]] as const;
  const overview = { path: "/", shows: figures };
  const app = { path: `/apps/${shop.app}`, shows: figures };
  const list = (what: string, filter: string, text: string): TimedPage => ({
    what,
    path: filter === "" ? "/jobs" : `/jobs?filter=${encodeURIComponent(filter)}`,
    shows: [['.table[aria-label="Jobs"] [data-index]', text]],
  });
  const search = (what: string, typed: string, found: string): TimedPage => ({
    what,
    ...overview,
    input: {
      give: async (tab) => {
        await tab.keyboard.press("/");
        await tab.locator(".search input").fill(typed);
      },
      shows: [["#hits li", found]],
    },
  });
  return [
    { what: "overview", ...overview },
    { what: "apps", path: "/apps", shows: figures },
    { what: "the app, 15 minutes", ...app },
    {
      what: "the app, switching to 24 hours",
      ...app,
      input: {
        give: (tab) => tab.locator(".spans button").last().click(),
        shows: [['.spans [aria-pressed="true"]', "24"], ...figures],
      },
    },
    list("jobs", "", ""),
    list("jobs of one task", `task:${shop.brokenTask}`, shop.brokenTask),
    list("failed jobs", "state:failed", "failed"),
    list("suspended jobs", "state:suspended", "suspended"),
    list("delayed jobs", "state:delayed", "delayed"),
    list("ready jobs", "state:ready", "ready"),
    list("jobs with one caller's id", `callerId:${old.callerId}`, shortId(old.id)),
    search("search for a caller's id", old.callerId, shortId(old.id)),
    // The page looks a number up with each task's name before it.
    search("search for an order's number", "17", "with this caller’s id"),
    { what: "queues", path: "/queues", shows: [[".queues li", shop.stuckQueue]] },
    { what: "a job", path: `/jobs/${old.id}`, shows: [['pre[aria-label="Result"]']] },
    {
      what: `a flow of ${figure(shop.flowSteps)} steps`,
      path: `/jobs/${flow}`,
      shows: [[".flow-line", "page:"]],
    },
  ];
}

function rowsOf({ what }: TimedPage, [first = NaN, ...later]: readonly number[]): Row[] {
  return [
    { what: `${what}: first load`, value: first, unit: "ms", goal, samples: [first] },
    { what: `${what}: later loads`, ...medianOf(later), unit: "ms", goal },
  ];
}
