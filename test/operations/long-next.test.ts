// A Next.js app is built and served as docs/services.md says, and hosts a worker as docs/testing-and-frameworks.md says.
// Its folder has hundreds of megabytes.

import { cp, readFile } from "node:fs/promises";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { installApp, installSkein, linkSkein, recipeOf, registryEnv } from "../tools/frameworks.ts";
import { Terminal } from "../tools/terminal.ts";

const terminal = await Terminal.open();
afterAll(() => terminal[Symbol.asyncDispose]());
const installed = await installApp(terminal, "next");

describe.skipIf(!installed)("a Next.js app (needs the npm registry)", () => {
  const serve = "skein serve --name shop --route / --env NEXT_TELEMETRY_DISABLED=1";
  let up: { readonly url: string };
  beforeAll(async () => {
    const root = join(import.meta.dirname, "..", "..");
    await installSkein(terminal.project);
    for (const [name, text] of [
      ...(await recipeOf("Hot reload")),
      ...(await recipeOf("Next.js")),
    ]) {
      await terminal.write(name === "instrumentation.js" ? "recipe.js" : name, text);
    }
    const built = await terminal.ok("npm run build", { NEXT_TELEMETRY_DISABLED: "1" });
    expect(built.stdout + built.stderr).not.toContain("skein/dist");
    const app = join(terminal.home, "app");
    await cp(join(root, "test", "frameworks", "producers"), app, { recursive: true });
    await linkSkein(app);
    up = await terminal.up(`--app ${join(app, "jobs.js")}`, registryEnv);
  });

  test("serves pages, scripts and routes, and enqueues jobs", async () => {
    // It runs where it was built, because a copy would have to install Next.js again.
    await expectShop(await terminal.serve(`${serve} -- npm --prefix ${terminal.project} start`));

    // The replica has a task token. A server elsewhere has a producer's token.
    const made = await terminal.ok("skein token create web --role producer --json");
    const { url: SKEIN_URL, token: SKEIN_TOKEN } = JSON.parse(made.stdout);
    const env = { SKEIN_URL, SKEIN_TOKEN, NEXT_TELEMETRY_DISABLED: "1" };
    const next = terminal.start("node_modules/.bin/next start -H 127.0.0.1 -p 0", env);
    const [own] = await next.prints(/http:\/\/127\.0\.0\.1:\d+(?=[^]*Ready)/);
    await expectOrder(own);
  });

  test("runs jobs in its own process, and drains at SIGTERM", async () => {
    const made = await terminal.ok("skein token create shop --role app --json");
    const { url: SKEIN_URL, token: SKEIN_TOKEN } = JSON.parse(made.stdout);
    const env = {
      SKEIN_URL,
      SKEIN_TOKEN,
      HOSTS_WORKER: "1",
      GIT_COMMIT: "4f2a",
      NEXT_MANUAL_SIG_HANDLE: "true",
      NEXT_TELEMETRY_DISABLED: "1",
    };
    const next = terminal.start("node_modules/.bin/next start -H 127.0.0.1 -p 0", env);
    const [url] = await next.prints(/http:\/\/127\.0\.0\.1:\d+(?=[^]*Ready)/);
    const response = await fetch(`${url}/api/greet`, { method: "POST", body: '"Ada"' });
    const { id } = await response.json();
    const again = await terminal.ok(`skein enqueue greet Other --id ${id} --keep-first --wait`);
    expect(again.stdout).toBe('"Hello, Ada!"\n');
    next.child.kill("SIGTERM");
    expect(await next.ended).toMatchObject({ code: 0, stderr: "" });
  });

  test("runs from a copy, and a deploy uploads little", async () => {
    const line = `${serve} --dir . --npm -- npm start`;
    const url = await terminal.serve(line);
    await expectShop(url);
    expect((await terminal.ok(line)).stderr).toContain("No changes");

    const stored = async () => {
      const { stdout } = await terminal.ok("du -sb --exclude slots .skein");
      return Number.parseInt(stdout);
    };
    const token = (await readFile(join(terminal.project, ".skein/token"), "utf8")).trim();
    const sent = async () => {
      const headers = { authorization: `Bearer ${token}` };
      const metrics = await (await fetch(new URL("/metrics", up.url), { headers })).text();
      return Number(/^skein_payload_received_bytes_total (.*)/m.exec(metrics)?.[1]);
    };
    const before = { stored: await stored(), sent: await sent() };
    await terminal.write("news.txt", "one small change");
    expect((await terminal.ok(line)).stderr).toContain("v3 is ready");
    for (const bytes of [(await stored()) - before.stored, (await sent()) - before.sent]) {
      expect(bytes).toBeGreaterThan(1e6);
      expect(bytes).toBeLessThan(72e6);
    }
    expect(await (await fetch(`${url}?name=Bo`)).text()).toContain("<h1>Hello, Bo</h1>");
  });
});

async function expectShop(url: string): Promise<void> {
  const page = await (await fetch(`${url}?name=Ana`)).text();
  expect(page).toContain("<h1>Hello, Ana</h1>");
  const [script = "none"] = /\/_next\/static\/[^"]+\.js/.exec(page) ?? [];
  const asset = await fetch(new URL(script, url));
  expect([asset.status, asset.headers.get("content-encoding")]).toEqual([200, "gzip"]);
  expect(await asset.text()).toContain("function");
  const answer = await fetch(`${url}api/hello`, { method: "POST", body: "[1]" });
  expect(await answer.json()).toEqual({ got: [1], host: new URL(url).host });
  await expectOrder(url);
}

async function expectOrder(url: string): Promise<void> {
  const order = await fetch(new URL("/api/order", url), { method: "POST", body: "12" });
  expect(await order.text()).toBe("144");
}
