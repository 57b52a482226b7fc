// Runs examples/agent in Chromium. The test decides how far the model has got, so that each fault hits a step.

import { spawn, type ChildProcess } from "node:child_process";
import { once } from "node:events";
import { cp, readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import type { Browser, Page } from "playwright-core";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { endProcess, ProcessCluster } from "../processes/process-cluster.ts";
import { linkSkein } from "../tools/frameworks.ts";
import { chromiumFound, launchBrowser, violations } from "./dashboard.fixture.ts";

const example = fileURLToPath(new URL("../../examples/agent", import.meta.url));
const plan = "Three days in Lisbon: the old town first, then the museums, and a day by the water. ";
const offer = "I have reserved room 204 near the station. Shall I keep it? ";

let cluster: ProcessCluster;
let server: ChildProcess;
let browser: Browser;
let url: string;

const file = (name: string) => join(cluster.dir, "agent", name);
const ledger = async () => (await readFile(join(cluster.dir, "ledger"), "utf8")).trim().split("\n");
/** The model pauses before this word. */
const pauseAt = (word: string) => writeFile(join(cluster.dir, "pause"), word);

async function edit(name: string, from: string, to: string): Promise<void> {
  const text = await readFile(file(name), "utf8");
  expect(text).toContain(from);
  await writeFile(file(name), text.replace(from, to));
}

function startWorker(id: string): void {
  cluster.startWorker(id, ["--app", file("agent.ts"), "--app-dir", file("."), "--grace", "1m"]);
}

async function startTrip(): Promise<Page> {
  const page = await browser.newPage();
  await page.goto(url);
  await page.getByRole("button", { name: "Plan a trip" }).click();
  await page.waitForURL(/trip=/);
  return page;
}

const shows = (page: Page, text: string) =>
  expect.poll(() => page.locator("#text").textContent()).toBe(text);

describe.skipIf(!chromiumFound)("the agent example (needs Chromium)", () => {
  beforeAll(async () => {
    const env = (dir: string) => ({ HOTEL_LEDGER: join(dir, "ledger") });
    cluster = await ProcessCluster.start({ masters: 2, workers: 0, env });
    await cp(example, file("."), { recursive: true });
    await linkSkein(cluster.dir);
    await writeFile(file("package.json"), '{ "name": "agent", "type": "module" }');
    const word = `readFileSync(${JSON.stringify(join(cluster.dir, "pause"))}, "utf8")`;
    const wait = `while (["", token.trim()].includes(${word})) await setTimeout(5,`;
    await edit("model.ts", "await setTimeout(80,", wait);
    await edit("model.ts", "import {", 'import { readFileSync } from "node:fs";\nimport {');
    startWorker("w1");
    await using skein = await cluster.connect();
    const { token } = await skein.client.createToken({ name: "web", role: "producer" });
    const place = { SKEIN_URL: cluster.urls.join(), SKEIN_TOKEN: token, PORT: "0" };
    const child = spawn(process.execPath, ["--import", "tsx", join(example, "server.ts")], {
      env: { ...process.env, ...place },
      stdio: ["ignore", "pipe", "inherit"],
    });
    server = child;
    url = String(await once(child.stdout, "data")).trim();
    browser = await launchBrowser();
    await cluster.workersActive(1);
  });
  afterAll(async () => {
    await browser.close();
    await endProcess(server, "SIGKILL");
    await cluster[Symbol.asyncDispose]();
  });

  test("shows each word once through a reload, a killed leader, a deploy and a killed worker", async () => {
    const before = (text: string, word: string) => text.slice(0, text.indexOf(word));
    await pauseAt("old");
    const page = await startTrip();
    await shows(page, before(plan, "old"));

    await page.reload();
    await pauseAt("museums,");
    await shows(page, before(plan, "museums,"));

    await (await cluster.leader()).kill();
    await pauseAt("station.");
    await shows(page, plan + before(offer, "station."));

    // The old version finishes the step that it is streaming.
    await edit("model.ts", "Have a good trip!", "Enjoy version two!");
    const drained = endProcess(cluster.worker("w1"), "SIGTERM");
    startWorker("w2");
    await using skein = await cluster.connect();
    await expect.poll(async () => (await skein.client.worker("w1")).state).toBe("draining");
    await pauseAt("Enjoy");
    await drained;
    await shows(page, plan + offer);
    await page.getByRole("button", { name: "Approve" }).click();
    await shows(page, `${plan}${offer}Room 204 is yours. `);
    expect(await page.getByRole("status").textContent()).toBe("");

    await cluster.killWorker("w2");
    await pauseAt("none");
    startWorker("w2");
    for (const _ of ["live", "after a reload"]) {
      await page.getByText("Booked.").waitFor();
      await shows(page, `${plan}${offer}Room 204 is yours. Enjoy version two!`);
      await page.reload();
    }
    expect(await ledger()).toEqual([expect.stringMatching(/^book /)]);
    expect(cluster.errors).toEqual([]);
  });

  test("releases its booking once when it is cancelled", async () => {
    const page = await startTrip();
    await page.getByRole("button", { name: "Approve" }).waitFor();
    expect(await violations(page)).toEqual([]);
    await page.getByRole("button", { name: "Cancel" }).dblclick();
    await page.getByText("Not booked: cancelled.").waitFor();
    await shows(page, plan + offer);
    await using skein = await cluster.connect();
    const unfinished = async () => (await skein.client.jobs({ filter: "state:unfinished" })).total;
    await expect.poll(async () => (await ledger()).length).toBe(3);
    await expect.poll(unfinished).toBe(0);
    const [, booked, ...rest] = await ledger();
    expect(rest).toEqual([booked?.replace("book", "release")]);
  });
});
