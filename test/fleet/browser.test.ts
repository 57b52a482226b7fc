// Chromium on a laptop shows a cluster on another host (D10). The three masters have three names, so a browser
// takes them for three sites. The cases share the cluster and run in order, because the last ones kill masters.

import { spawnSync } from "node:child_process";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import type { Browser, Page } from "playwright-core";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import type { Client } from "../../src/client/index.ts";
import { chromiumFound, violations } from "../browser/dashboard.fixture.ts";
import type { Said } from "../faults/tools.ts";
import { mayNetwork, Network, type Host } from "../tools/hosts.ts";
import { certify, launchOn, resolveOn, type Certified } from "./browser-host.ts";
import { eventually, invite } from "./fleet.ts";
import { forbidsSkips } from "../tools/skips.ts";

const hasCertutil = forbidsSkips || !spawnSync("certutil", ["-H"]).error;
const mayRun = mayNetwork && chromiumFound !== undefined && hasCertutil;
const origins = ["https://one.test:7420", "https://two.test:7422", "https://three.test:7423"];
const proxy = "https://proxy.test";
const names = [...origins, proxy].map((origin) => new URL(origin).hostname);

let network: Network;
let atlas: Host;
let laptop: Host;
let browser: Browser | undefined;
let own: Certified;
let client: Client;
const masters = new Map<string, Said>();

describe.skipIf(!mayRun)(
  "a browser on another host (needs root and namespaces, Chromium and certutil)",
  () => {
    beforeAll(async () => {
      network = await Network.make();
      [atlas, laptop] = [await network.add("atlas"), await network.add("laptop")];
      for (const host of [atlas, laptop]) resolveOn(host, names, atlas.address);
      own = certify(laptop, names);
      for (const origin of origins) {
        const { host, port } = new URL(origin);
        const place = ["--id", `m${port}`, "--port", port, "--advertise", host];
        const master = atlas.start([
          "master",
          "--listen",
          ...place,
          "--cert",
          own.cert,
          "--key",
          own.key,
        ]);
        masters.set(origin, master);
        await master.says(/ready/);
      }
      client = atlas.client(origins);
      await eventually(
        async () =>
          (await client.masters({ strong: true })).items.filter(({ state }) => state !== "away")
            .length === 3,
      );
      browser = await launchOn(laptop);
    });
    afterAll(async () => {
      await browser?.close();
      await network[Symbol.asyncDispose]();
    });

    test("warns of a master without --cert", async () => {
      const data = join(atlas.home, "other");
      const bare = atlas.start(["master", "--listen", "--port", "7500", "--data", data]);
      await bare.says(/ready/);
      await using page = await newPage();
      await expect(page.goto("https://one.test:7500/")).rejects.toThrow(
        "ERR_CERT_AUTHORITY_INVALID",
      );
      bare.signal("SIGKILL");
    });

    test("stays at a proxy, where `skein ui` with a token from --via sends it", async () => {
      // A standby names the leader in its answers, which tempts the page to go there.
      const leader = await leaderNow();
      const standby = origins.find((origin) => origin !== leader) ?? "";
      const program = fileURLToPath(new URL("./browser-proxy.ts", import.meta.url));
      await atlas.startProgram(program, [standby, own.authority, own.cert, own.key]).says(/ready/);
      const SKEIN_TOKEN = await createToken("pat", "--via", proxy);
      const ui = await laptop.skein(["ui"], {
        SKEIN_URL: proxy,
        SKEIN_TOKEN,
        NODE_EXTRA_CA_CERTS: own.authority,
      });
      expect(ui.stdout, ui.stderr).toMatch(`${proxy}/login#`);
      await using page = await newPage();
      const asked = originsAskedBy(page);
      await page.goto(ui.stdout.trim());
      await page.getByTitle("Logged in as pat").waitFor();
      await page.getByRole("link", { name: "Masters", exact: true }).click();
      await page.getByText(leader, { exact: true }).waitFor();
      expect([...asked]).toEqual([proxy]);
    });

    test("goes on through `skein ui` and by --cert when a leader is killed and the next falls silent, until its token ends", async () => {
      await laptop.skein(await invite(atlas, ["ana", "--role", "operator"]));
      const ui = laptop.start(["ui"]);
      await ui.says(/keep it running/);
      const link = new URL(await eventually(async () => ui.stdout.trim()));
      await using tunnelled = await newPage();
      const asked = originsAskedBy(tunnelled);
      await tunnelled.goto(link.href);
      await tunnelled.getByTitle("Logged in as ana").waitFor();

      const token = await createToken("bo", "--role", "operator");
      const first = await leaderNow();
      await using direct = await newPage();
      await direct.goto(`${first}/masters`);
      await direct.getByLabel("Or paste a token").fill(token);
      expect(await violations(direct)).toEqual([]);
      await direct.keyboard.press("Enter");
      for (const origin of origins) await direct.getByText(origin, { exact: true }).waitFor();
      expect(await direct.context().cookies()).toMatchObject([{ secure: true, httpOnly: true }]);
      // The tunnel keeps its page's cookie.
      expect(await tunnelled.context().cookies()).toEqual([]);

      const pages = [tunnelled, direct];
      kill(first);
      await Promise.all(pages.map((page, n) => readsAndWrites(page, `killed-${n}`)));
      const second = await leaderNow();
      network.drop(`tcp sport ${new URL(second).port}`);
      kill(second);
      await Promise.all(pages.map((page, n) => readsAndWrites(page, `silent-${n}`)));
      await ui.says(new RegExp(`is now connected to ${new URL(await leaderNow()).host}`));
      expect([...asked]).toEqual([link.origin]);

      for (const name of ["ana", "bo"]) await client.revokeTokens(name);
      for (const page of pages)
        await page.getByText(/revoked this token|token was revoked/).waitFor();
    });
  },
);

async function newPage(): Promise<Page> {
  if (!browser) throw new Error("the browser did not start");
  const page = await browser.newPage();
  page.setDefaultTimeout(120_000);
  return page;
}

function originsAskedBy(page: Page): ReadonlySet<string> {
  const asked = new Set<string>();
  page.on("request", (request) => asked.add(new URL(request.url()).origin));
  return asked;
}

async function createToken(...args: string[]): Promise<string> {
  const { stdout, stderr } = await atlas.skein(["token", "create", ...args]);
  const [token] = /skn_[\w-]+/.exec(stdout) ?? [];
  if (token === undefined) throw new Error(`no token: ${stderr}`);
  return token;
}

function leaderNow(): Promise<string> {
  return eventually(async () => {
    const { items } = await client.masters({ strong: true });
    return items.find(({ state }) => state === "leading")?.address;
  });
}

function kill(origin: string): void {
  const master = masters.get(origin);
  if (!master) throw new Error(`no master at ${origin}`);
  master.signal("SIGKILL");
}

/** The page shows a new queue and resumes it, without being loaded again. */
async function readsAndWrites(page: Page, queue: string): Promise<void> {
  await client.setQueue(queue, { paused: true });
  await page.getByRole("link", { name: "Queues", exact: true }).click();
  const resume = page.getByRole("button", { name: `Resume ${queue}` });
  await resume.waitFor();
  // An action gives up after a few seconds without a leader, and a user then clicks again.
  await eventually(async () => {
    await resume.click({ timeout: 2_000 }).catch(() => {});
    return page.getByRole("button", { name: `Pause ${queue}` }).isVisible();
  });
  // A second click may have come just as the button turned into Pause, and opened its dialog.
  await page.keyboard.press("Escape");
}
