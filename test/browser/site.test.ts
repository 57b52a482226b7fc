// The documentation site, built in a checkout that has installed nothing, and served under a sub-path.

import { execFileSync, spawnSync } from "node:child_process";
import { once } from "node:events";
import { cpSync, existsSync, globSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { extname, join } from "node:path";
import type { Page } from "playwright-core";
import { afterAll, afterEach, beforeAll, describe, expect, test } from "vitest";
import { root } from "../suites/projects.ts";
import { checkLinks } from "../tidy/documents.ts";
import { readRepository } from "../tidy/source.ts";
import { findChromium } from "../tools/find-chromium.ts";
import { registryEnv } from "../tools/frameworks.ts";
import { launchBrowser } from "./dashboard.fixture.ts";

const base = "/some/path/";
const problems: string[] = [];
let checkout: string;
let sources: string[];
let home: string;
let page: Page;
let pages: Map<string, Awaited<ReturnType<typeof readPage>>>;

const built = (path = "") => join(checkout, "out/site", path);
const read = (path: string) => readFileSync(built(path), "utf8");
const fileAt = (pathname: string) => pathname.replace(/\/$/, "/index.html").slice(base.length);
const htmlOf = (path: string) => path.replace("/README.md", "/index.md").replace(/\.md$/, ".html");

describe.skipIf(!findChromium())("the site (needs Chromium and the npm registry)", () => {
  beforeAll(() => {
    checkout = mkdtempSync(join(tmpdir(), "skein-site-"));
    sources = filesForGit(root);
    for (const path of sources) cpSync(join(root, path), join(checkout, path));
    run("git", "init");
    run("npm", "run", "docs", "--", "--base", base);
  }, 900_000);
  beforeAll(serve);
  beforeAll(async () => {
    const browser = await launchBrowser();
    page = await browser.newPage();
    page.on("pageerror", ({ message }) => problems.push(message));
    page.on("console", (line) => line.type() === "error" && problems.push(line.text()));
    await page.route(
      ({ href }) => !href.startsWith(home),
      (route) => {
        problems.push(`a request for ${route.request().url()}`);
        return route.abort();
      },
    );
    pages = new Map();
    for (const path of ["index.md", ...globSync("**/*.md", { cwd: built() })].map(htmlOf)) {
      pages.set(path, await readPage(path));
    }
    return () => browser.close();
  });
  afterEach(() => expect(problems.splice(0)).toEqual([]));
  afterAll(() => rmSync(checkout, { recursive: true }));

  test("has code that passes the type check, and leaves nothing for git or tidy", () => {
    run(join(root, "node_modules/.bin/tsc"), "-p", "site");
    const seen = [...filesForGit(checkout), ...readRepository(checkout).map(({ path }) => path)];
    expect(seen.filter((path) => !sources.includes(path))).toEqual([]);
  });

  test("has a page for every document", () => {
    // A plan is a working note.
    const ignore = ["docs/PLAN.md"];
    const documents = globSync(["*.md", "docs/**/*.md"], { cwd: checkout, exclude: ignore });
    expect(documents.filter((path) => !pages.has(htmlOf(path)))).toEqual([]);
  });

  test("has a home page that says why to use Skein, and needs no checkout", () => {
    const { text, links } = pages.get("index.html") ?? {};
    for (const reason of ["Durable steps with undo", "Ordered keys", "skein why"]) {
      expect(text).toContain(reason);
    }
    expect(text).not.toMatch(/npm|checkout/);
    expect(links).toContain(`${base}README.html#your-first-job`);
  });

  test("has no dead link or anchor", () => {
    const dead = [...pages].flatMap(([path, { links }]) =>
      links.filter((link) => isDead(new URL(link, home + path))).map((link) => `${path}: ${link}`),
    );
    expect(dead).toEqual([]);
  });

  test("shows all words, braces and placeholders of the Markdown", () => {
    const markup = /<!--.*?-->|<br>|<(?=http)|\]\([^)\s]*\)|^ *(```|~~~).*$/gm;
    const essence = (text: string) =>
      text
        .replaceAll(markup, "")
        .replaceAll(/[^\p{L}{}<,]/gu, "")
        .split(",");
    for (const path of globSync("**/*.md", { cwd: built() })) {
      const shown = essence(pages.get(htmlOf(path))?.text ?? "");
      expect.soft(shown, path).toEqual(essence(read(path)));
    }
  });

  test("lists the pages of the index in the sidebar, and their Markdown in llms.txt", () => {
    const linksIn = (path: string) =>
      [...read(path).matchAll(/\]\(([^)#]+)/g)].map(([, link = ""]) => join(path, "..", link));
    const listed = linksIn("llms.txt");
    const indexed = linksIn("docs/README.md").map((path) => path.replace(/\.ts$/, "-ts.md"));
    expect(new Set(listed)).toEqual(new Set(["README.md", "docs/README.md", ...indexed]));
    for (const path of listed) expect(read(path), path).toMatch(/^# /m);
    expect(checkLinks(readRepository(built()))).toEqual([]);
    expect(pages.get("README.html")?.sidebar.map(fileAt)).toEqual(listed.map(htmlOf));
  });

  test.for([
    ["retry", "retries"],
    ["cron", "schedules-and-hooks"],
    ["idempotency", "steps"],
    ["DATABASE_URL", "production"],
    ["ctx.step", "steps"],
    ["why is my job not running", "concepts"],
  ] as const)("finds %s in the guide %s, ahead of the internals", async ([query, guide]) => {
    await page.goto(home, { waitUntil: "networkidle" });
    await page.getByRole("button", { name: "Search" }).click();
    await page.getByRole("searchbox").fill(query);
    const results = page.locator("a.result");
    const firstFive = () =>
      results.evaluateAll((all: HTMLAnchorElement[]) => all.slice(0, 5).map((a) => a.pathname));
    const wanted = `${base}docs/${guide}.html`;
    await expect.poll(firstFive).toContain(wanted);
    const found = await firstFive();
    expect(found.join()).not.toMatch(/internals|ARCHITECTURE|CONTRIBUTING/);
    await results.nth(found.indexOf(wanted)).click();
    await expect.poll(() => page.title()).toBe(pages.get(fileAt(wanted))?.title);
  });
});

function filesForGit(cwd: string): string[] {
  const args = ["ls-files", "-z", "--cached", "--others", "--exclude-standard"];
  return execFileSync("git", args, { cwd, encoding: "utf8" }).split("\0").filter(Boolean);
}

function run(program: string, ...args: string[]): void {
  const env = { ...process.env, ...registryEnv, NODE_ENV: undefined };
  const { status, stdout, stderr } = spawnSync(program, args, {
    cwd: checkout,
    env,
    encoding: "utf8",
  });
  expect(status, stdout + stderr).toBe(0);
}

/** Serves only files, without the rewrites that some hosts have. */
async function serve(): Promise<() => void> {
  const types: Record<string, string> = {
    ".html": "text/html",
    ".css": "text/css",
    ".js": "text/javascript",
    ".svg": "image/svg+xml",
  };
  const server = createServer(({ url = "" }, response) => {
    const file = built(fileAt(new URL(url, home).pathname));
    response.setHeader("content-type", types[extname(file)] ?? "application/octet-stream");
    if (existsSync(file)) response.end(readFileSync(file));
    else response.writeHead(404).end();
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  // Only the address of a Unix socket is a string.
  home = `http://127.0.0.1:${(server.address() as AddressInfo).port}${base}`;
  return () => void server.close();
}

function readPage(path: string) {
  return page.evaluate((html) => {
    const parsed = new DOMParser().parseFromString(html, "text/html");
    const values = (name: string, within = "") =>
      [...parsed.querySelectorAll(`${within} [${name}]`)].map(
        (one) => one.getAttribute(name) ?? "",
      );
    const links = [...values("href"), ...values("src")];
    for (const label of parsed.querySelectorAll("span.lang")) label.remove();
    for (const image of parsed.querySelectorAll("img")) image.replaceWith(image.alt);
    const text = parsed.querySelector("main, .VPHome")?.textContent ?? "";
    return {
      title: parsed.title,
      text,
      links,
      ids: values("id"),
      sidebar: values("href", ".VPSidebar"),
    };
  }, read(path));
}

function isDead({ origin, pathname, hash }: URL): boolean {
  if (origin !== new URL(home).origin) return false;
  const file = fileAt(pathname);
  if (!pathname.startsWith(base) || !existsSync(built(file))) return true;
  return hash !== "" && !pages.get(file)?.ids.includes(decodeURIComponent(hash.slice(1)));
}
