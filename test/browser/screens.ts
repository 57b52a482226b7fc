/**
 * `npm run screens [-- NAME …]` writes screenshots of the sample cluster (studio.ts) to out/screens: light,
 * dark and 390 pixels wide. After changing a screen, take them again and review them. The manual's screenshots in
 * docs/screens are replaced too. Nothing is added there, because the package includes that folder.
 * Shrink them with `optipng` before you commit them.
 */
import { existsSync } from "node:fs";
import { copyFile, mkdir, rm } from "node:fs/promises";
import { fileURLToPath } from "node:url";
import { setTimeout as sleep } from "node:timers/promises";
import type { Page } from "playwright-core";
import { breakWithDeploy, openShop, openTour } from "./apps.fixture.ts";
import { Dashboard, type Appearance } from "./dashboard.fixture.ts";
import { openStuckFlow } from "./flows.fixture.ts";
import { passNight, type Night } from "./point-in-time.fixture.ts";
import { openServices } from "./studio-services.ts";
import { openStudio, type Studio } from "./studio.ts";

const folder = fileURLToPath(new URL("../../out/screens/", import.meta.url));
const manual = fileURLToPath(new URL("../../docs/screens/", import.meta.url));

const appearances = {
  light: {},
  dark: { dark: true },
  narrow: { width: 390 },
} satisfies Record<string, Appearance>;

/** `shown` is a text that appears once the screen has loaded. */
type Screen = readonly [name: string, path: string, shown: string];

const firstSteps: Screen = ["first-steps", "/", "Run something"];

const screensOf = ({
  rendered,
  failed,
  running,
  waiting,
  dead,
  mail,
}: Studio): readonly Screen[] => [
  ["overview", "/", "Running jobs"],
  ["jobs", "/jobs", "Progress"],
  ["small-jobs", "/jobs?filter=queue:mail", "of error"],
  ["small-job", `/jobs/${mail}`, "Input and result"],
  ["job", `/jobs/${rendered}`, "texture rust"],
  ["stream", `/jobs/${rendered}?tab=stream`, "idle"],
  ["grid", `/jobs/${rendered}?tab=grid`, "240 tasks"],
  ["graph", `/jobs/${rendered}?tab=graph`, "check-noise"],
  ["tasks", `/jobs/${running}?tab=tasks`, "Attempt"],
  ["logs", `/jobs/${rendered}?tab=logs`, "scene loaded"],
  ["task-failed", `/jobs/${failed}`, "texture rust"],
  ["task-waiting", `/jobs/${waiting}/0`, "gpu"],
  ["schedules", "/schedules", "dailies"],
  ["workers", "/workers", "birch"],
  ["worker", "/workers/ash", "Details"],
  ["worker-lost", `/workers/${dead}`, "Details"],
  ["queues", "/queues", "tape robot"],
  ["data", "/data", "textures"],
  ["masters", "/masters", "Journal"],
  ["events", "/events", "What happened"],
];

const ofServices: readonly Screen[] = [
  ["services", "/services", "gallery"],
  ["service", "/services/gallery", "is being deployed"],
];

const ofFlow = (parent: string, held: string): readonly Screen[] => [
  ["flow-parent", `/jobs/${parent}`, "lends"],
  ["flow-children", `/jobs/${parent}?tab=children`, "held"],
  ["flow-tasks", `/jobs/${held}?tab=tasks`, "Attempt"],
];

const ofPast = ({ at, waiting, incident }: Night): readonly Screen[] => [
  ["past-overview", `/?at=${at}`, "gallery"],
  ["past-task", `/jobs/${waiting}/0?at=${at}`, "paused"],
  ["past-incidents", "/incidents", "w2"],
  ["past-report", `/incidents/${incident}`, "when it began"],
];

async function main(wanted: readonly string[]): Promise<void> {
  if (wanted.length === 0) await rm(folder, { recursive: true, force: true });
  await mkdir(folder, { recursive: true });
  const isOfServices = (name: string) => ofServices.some(([one]) => one === name);
  const isOfFlow = (name: string) => name.startsWith("flow-");
  const isOfPast = (name: string) => name.startsWith("past-");
  const isOfApp = (name: string) => name.startsWith("app");
  const isOfStudio = (name: string) =>
    ![isOfServices, isOfFlow, isOfPast, isOfApp].some((is) => is(name));
  if (wanted.length === 0 || wanted.some(isOfStudio)) await takeStudio(wanted);
  if (wanted.length === 0 || wanted.some(isOfApp)) await takeApp(wanted);
  if (wanted.length === 0 || wanted.some(isOfFlow)) await takeFlow(wanted);
  if (wanted.length === 0 || wanted.some(isOfServices)) await takeServices(wanted);
  if (wanted.length === 0 || wanted.some(isOfPast)) await takePast(wanted);
}

async function takeStudio(wanted: readonly string[]): Promise<void> {
  await using dashboard = await Dashboard.open({ masters: 3, workers: 0, cpus: 3 });
  await take(dashboard, [firstSteps], wanted);
  await using skein = await dashboard.cluster.connect();
  await take(dashboard, screensOf(await openStudio(dashboard.cluster, skein)), wanted);
}

/** Services get a cluster of their own, so that the studio's jobs do not show in their latency. */
async function takeServices(wanted: readonly string[]): Promise<void> {
  await using dashboard = await Dashboard.open({ workers: 0, cpus: 3 });
  await using skein = await dashboard.cluster.connect();
  await using _calls = await openServices(dashboard.cluster, skein);
  await take(dashboard, ofServices, wanted);
}

async function takeApp(wanted: readonly string[]): Promise<void> {
  await using dashboard = await Dashboard.open({ workers: 0 });
  const { order, charge } = await openShop(dashboard, "ana");
  const tour = await openTour(dashboard, "ana");
  await breakWithDeploy(dashboard);
  const screens: readonly Screen[] = [
    ["app-overview", "/", "failing since v9"],
    ["apps", "/apps", "failing since v9"],
    ["app-order", `/jobs/${order}`, "reserve"],
    ["app-timeline", `/jobs/${tour}`, "Version changed"],
    ["app-failed", `/jobs/${charge}`, "declined"],
  ];
  await take(dashboard, screens, wanted);
}

async function takeFlow(wanted: readonly string[]): Promise<void> {
  await using dashboard = await Dashboard.open({ workers: 1 });
  const { parent, held } = await openStuckFlow(dashboard);
  await take(dashboard, ofFlow(parent, held), wanted);
}

async function takePast(wanted: readonly string[]): Promise<void> {
  await using dashboard = await Dashboard.open();
  await take(dashboard, ofPast(await passNight(dashboard, "the license server is down")), wanted);
}

async function take(dashboard: Dashboard, screens: readonly Screen[], wanted: readonly string[]) {
  for (const [appearance, options] of Object.entries(appearances)) {
    const page = await dashboard.page(options);
    for (const [name, path, shown] of screens) {
      if (wanted.length > 0 && !wanted.includes(name)) continue;
      await page.goto(dashboard.cluster.url + path);
      await page.getByText(shown).first().waitFor({ state: "attached" });
      if (name === "app-timeline")
        await page.locator(".flow").evaluate((chart) => chart.scrollIntoView({ block: "end" }));
      await screenshot(page, `${name}-${appearance}`);
    }
    await page.close();
  }
  for (const complaint of await dashboard.complained()) console.error(complaint);
}

async function screenshot(page: Page, name: string): Promise<void> {
  // Canvases and numbers appear later than the text.
  await sleep(700);
  const file = `${name}.png`;
  await page.screenshot({ path: folder + file });
  console.log(`out/screens/${file}`);
  if (existsSync(manual + file)) await copyFile(folder + file, manual + file);
}

await main(process.argv.slice(2));
