// Applications mount the dashboard in Express, Fastify, Hono and Next.js. They share one cluster, and have its own token.

import { readFile, symlink } from "node:fs/promises";
import { join } from "node:path";
import type { Page } from "playwright-core";
import { afterAll, afterEach, beforeAll, describe, expect, test } from "vitest";
import { installApp, installSkein } from "../tools/frameworks.ts";
import { Terminal } from "../tools/terminal.ts";
import { chromiumFound, Dashboard, scrollsSideways, violations } from "./dashboard.fixture.ts";
import type { Appearance } from "./dashboard.fixture.ts";

const root = join(import.meta.dirname, "..", "..");
const [servers, next] = [await Terminal.open(), await Terminal.open()];
afterAll(() => Promise.all([servers, next].map((one) => one[Symbol.asyncDispose]())));
const isInstalled =
  chromiumFound !== undefined &&
  (await installApp(servers, "servers")) &&
  (await installApp(next, "next"));

describe.skipIf(!isInstalled)("a mounted dashboard (needs Chromium and the npm registry)", () => {
  const frameworks = ["express", "fastify", "hono", "next"] as const;
  const origins = new Map<string, string>();
  let dashboard: Dashboard;

  beforeAll(async () => {
    const source = (name: string) => readFile(join(root, "test/frameworks/admin", name), "utf8");
    for (const terminal of [servers, next]) {
      await installSkein(terminal.project);
      await terminal.write("jobs.js", await source("jobs.js"));
    }
    for (const name of ["fastify", "srvx"])
      await symlink(join(root, "node_modules", name), join(servers.project, "node_modules", name));
    await servers.write("server.js", await source("server.js"));
    await next.write("app/admin/jobs/route.js", await source("route.js"));
    await next.write("proxy.js", await source("proxy.js"));
    await next.write(
      "instrumentation.js",
      `export async function register() {
        if (process.env.NEXT_RUNTIME === "nodejs") await (await import("./jobs.js")).register();
      }`,
    );
    const quiet = { NEXT_TELEMETRY_DISABLED: "1" };
    await next.ok("npm run build", quiet);
    dashboard = await Dashboard.open({ workers: 0 });
    const { url: SKEIN_URL, token: SKEIN_TOKEN } = dashboard.cluster;
    for (const APP of frameworks) {
      const env = { APP, SKEIN_URL, SKEIN_TOKEN, ...quiet };
      const server =
        APP === "next"
          ? next.start("node_modules/.bin/next start -H 127.0.0.1 -p 0", env)
          : servers.start("node server.js", env);
      origins.set(APP, (await server.prints(/http:\/\/127\.0\.0\.1:\d+(?=[^]*Ready)/))[0]);
    }
  }, 300_000);
  afterEach(() => dashboard.closePages());
  afterAll(() => dashboard[Symbol.asyncDispose]());

  async function open(framework: string, path: string, appearance?: Appearance): Promise<Page> {
    const url = origins.get(framework) ?? "";
    const page = await dashboard.anonymousPage(appearance);
    await page.context().addCookies([{ name: "session", value: "admin", url }]);
    await page.goto(url + path);
    return page;
  }

  const rowsOf = (page: Page) => page.getByRole("row").filter({ hasText: "-invoice" });

  test.for(frameworks)("in %s, finds a tenant's failed job and retries it", async (framework) => {
    expect((await fetch(`${origins.get(framework)}/admin/jobs`)).status).toBe(403);
    const page = await open(framework, "/admin/jobs/");
    await page.getByText("2 jobs failed").waitFor();
    expect(await rowsOf(page).allTextContents()).toEqual(
      Array(2).fill(expect.stringContaining(`${framework}-invoice`)),
    );
    await page.getByLabel("Add to the filter").fill("acme");
    await page.keyboard.press("Enter");
    await expect.poll(() => rowsOf(page).count()).toBe(1);
    await rowsOf(page).getByRole("link").first().click();
    await page.waitForURL(/\/admin\/jobs\/?\?job=\w+$/);

    await page.goto(page.url().replace("/jobs/?", "/jobs?"));
    await page.getByRole("heading", { name: `the mailbox of acme at ${framework}` }).waitFor();
    await page.getByRole("log").getByText("rendering for acme").waitFor();
    await page.getByRole("button", { name: "Retry 1 task" }).click();
    await page.getByText("Retry of").waitFor();
    await page.locator(".job-head").getByText("succeeded").waitFor();

    await page.getByRole("button", { name: "Delete", exact: true }).click();
    await page.getByRole("button", { name: "Delete permanently" }).click();
    await page.getByText("1 job failed").waitFor();
    expect(await dashboard.complained()).toEqual([]);
  });

  test("in Next.js, the page has the nonce of the application's policy, and never a client's markup", async () => {
    const headers = { cookie: "session=admin", "x-nonce": '"><img>' };
    const get = (name: string) => fetch(`${origins.get(name)}/admin/jobs`, { headers });
    const page = await get("next");
    const policy = page.headers.get("content-security-policy") ?? "";
    const nonce = /'nonce-(.+?)' 'strict-dynamic'/.exec(policy)?.[1];
    expect(await page.text()).toContain(`<script nonce="${nonce}"`);
    expect(await (await get("express")).text()).toContain('<script type="module"');
  });

  test.for([{}, { dark: true, width: 390 }])(
    "is read-only by default, and works behind a proxy: %j",
    async (appearance) => {
      const page = await open("express", "/behind/a/proxy?filter=tenant:globex", appearance);
      for (const shown of ["1 job failed", "rendering for globex"]) {
        await page.getByText(shown).first().waitFor();
        const changes = page.getByRole("button", { name: /^(Retry|Cancel|Delete|Enqueue)/ });
        expect(await changes.or(page.getByRole("checkbox")).count()).toBe(0);
        expect(await violations(page)).toEqual([]);
        expect(await scrollsSideways(page)).toBe(false);
        if (shown === "1 job failed") await rowsOf(page).getByRole("link").first().click();
      }
      expect(page.url()).toMatch(/\/behind\/a\/proxy\?job=\w+$/);
      expect(await dashboard.complained()).toEqual([]);
    },
  );

  test("polls a running job's log", async () => {
    const body = JSON.stringify({ jobs: [{ task: "express-count", id: "1" }] });
    await dashboard.client.request({ method: "POST", path: "/v1/enqueue", body });
    const { id } = await dashboard.client.namedJob("express-count", "1");
    const page = await open("express", `/admin/jobs?job=${id}`);
    const lines = async () => (await page.getByRole("log").innerText()).match(/line \d+/g) ?? [];
    await expect.poll(lines).toContain("line 1");
    const { length } = await lines();
    await expect.poll(async () => (await lines()).length).toBeGreaterThan(length);
    await page.getByRole("button", { name: "Cancel", exact: true }).click();
    await page.getByRole("button", { name: "Cancel 1 task" }).click();
    await page.getByText(", live").waitFor({ state: "hidden" });
    const all = await lines();
    expect(all).toEqual(all.map((_, at) => `line ${at + 1}`));
    expect(await page.locator(".log").getByRole("note").count()).toBe(0);
    expect(await dashboard.complained()).toEqual([]);
  });

  test.for(frameworks)(
    "in %s, a page whose login has ended says so, and continues after the next login",
    async (framework) => {
      const page = await open(framework, "/admin/jobs?filter=tenant:globex");
      await rowsOf(page).getByRole("link").first().click();
      const retry = page.getByRole("button", { name: "Retry 1 task" });
      await retry.waitFor();
      const url = origins.get(framework) ?? "";
      const become = (value: string) =>
        page.context().addCookies([{ name: "session", value, url }]);
      const banner = page.getByRole("button", { name: "Reload to log in" });
      // The application's middleware redirects the first, and `authorize` refuses the second.
      for (const session of ["expired", "guest"]) {
        await become(session);
        await banner.waitFor();
        await retry.click();
        await page
          .getByRole("alert")
          .getByText("your login has probably ended. Log in again, and reload the page.")
          .waitFor();
        await become("admin");
        await banner.waitFor({ state: "detached" });
      }
      expect(await page.getByText("Retry of").count()).toBe(0);
      await dashboard.complained();
    },
  );

  test("shows the hint of a job's error, of a step's error and of a refusal", async () => {
    const page = await open("express", "/admin/jobs?filter=tenant:globex");
    await rowsOf(page).getByRole("link").first().click();
    const hints = page.getByText("Ask them to empty it.");
    await expect.poll(() => hints.count()).toBe(1);
    await page.getByRole("button", { name: /^Next failure/ }).click();
    await expect.poll(() => hints.count()).toBe(2);

    await page.route(/retry/, (route) => {
      const { "skein-mounted": _, ...headers } = route.request().headers();
      return route.continue({ headers });
    });
    await page.getByRole("button", { name: "Retry 1 task" }).click();
    await page.getByText(/not from the dashboard's own page\. A proxy/).waitFor();
  });
});
