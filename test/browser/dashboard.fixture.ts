// The dashboard of a real cluster in a real Chromium.

import { readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { chromium, type Browser, type BrowserContext, type Page } from "playwright-core";
import type { Client, JobSpecInput } from "skein/client";
import { createClient } from "skein/client";
import { hashOfSecret } from "../../src/lib/tls/certificate.ts";
import { newToken, parseToken } from "../../src/protocol/access/token.ts";
import type { Role } from "../../src/protocol/model/cluster.ts";
import { ProcessCluster, type ProcessClusterOptions } from "../processes/process-cluster.ts";
import { findChromium, findLightChromium, howToGetChromium } from "../tools/find-chromium.ts";

export const chromiumFound = findChromium();
if (chromiumFound === undefined) console.warn(`SKIPPED, no Chromium here: ${howToGetChromium}`);

const axe = readFileSync(createRequire(import.meta.url).resolve("axe-core/axe.min.js"), "utf8");

/** The default timeout of 30 s is too short on a busy machine. */
const boundMs = 60_000;

export interface Appearance {
  readonly dark?: boolean;
  readonly width?: number;
  readonly timezone?: string;
}

export class Dashboard implements AsyncDisposable {
  readonly cluster: ProcessCluster;
  readonly client: Client;
  readonly #browser: Browser;
  #contexts: BrowserContext[] = [];
  /** These are promises because a response's body arrives after its status. */
  readonly #complaints: Promise<string>[] = [];

  static async open(options: Partial<ProcessClusterOptions> = {}): Promise<Dashboard> {
    const cluster = await ProcessCluster.start({ workers: 2, ...options });
    return new Dashboard(cluster, await launchBrowser());
  }

  private constructor(cluster: ProcessCluster, browser: Browser) {
    this.cluster = cluster;
    this.#browser = browser;
    this.client = createClient({ masters: cluster.urls, token: cluster.token });
  }

  /** Opens a page in a new browser context that is not logged in. */
  async anonymousPage({ dark = false, width = 1440, timezone }: Appearance = {}): Promise<Page> {
    const context = await this.#browser.newContext({
      viewport: { width, height: 900 },
      colorScheme: dark ? "dark" : "light",
      ...(timezone !== undefined && { timezoneId: timezone }),
      // The test injects axe, so the page's own policy can stay on.
      bypassCSP: false,
    });
    context.setDefaultTimeout(boundMs);
    this.#contexts.push(context);
    const page = await context.newPage();
    page.on("pageerror", (error) => this.#complain(error.message));
    page.on("console", (message) => {
      const text = message.text();
      const isAnswer = text.startsWith("Failed to load resource");
      if (message.type() === "error" && !isAnswer) this.#complain(text);
    });
    page.on("response", (response) => {
      // The page tolerates 404, as for a job that has been deleted.
      if (response.status() < 400 || response.status() === 404) return;
      const head = `${response.status()} ${new URL(response.url()).pathname}`;
      this.#complaints.push(
        response.text().then(
          (text) => `${head} ${text}`,
          () => head,
        ),
      );
    });
    return page;
  }

  #complain(text: string): void {
    this.#complaints.push(Promise.resolve(text));
  }

  /** Returns the page errors since the last call, except for 404 responses. */
  complained(): Promise<string[]> {
    return Promise.all(this.#complaints.splice(0));
  }

  /** A page that is logged in, on the Overview. */
  async page(appearance: Appearance = {}): Promise<Page> {
    const page = await this.anonymousPage(appearance);
    const { url } = await this.client.loginCode();
    await page.goto(url);
    await page.waitForURL((at) => at.pathname === "/");
    await page.getByRole("navigation").waitFor();
    return page;
  }

  /** A page that is logged in with a named token. */
  async pageOf(token: string, appearance?: Appearance, master = this.cluster.url): Promise<Page> {
    const page = await this.anonymousPage(appearance);
    await page.goto(`${master}/login`);
    await paste(page, token);
    await page.getByTitle("Logged in as").waitFor();
    return page;
  }

  /** Open pages keep polling, which slows down other tests. */
  async closePages(): Promise<void> {
    const contexts = this.#contexts;
    this.#contexts = [];
    await Promise.all(contexts.map((context) => context.close()));
  }

  /** Submits a job of commands and, by default, waits for it to end. */
  async job(
    script: string,
    { tasks = 1, ...more }: Partial<JobSpecInput> & { tasks?: number } = {},
  ) {
    const code = { kind: "command" as const, argv: ["sh", "-c", script] };
    const inputs = Array.from({ length: tasks }, (_, n) => n);
    return this.client.submit({ spec: { task: "sh", code, ...more }, inputs });
  }

  async token(name: string, role: Role, invitation = false): Promise<string> {
    const token = newToken(undefined);
    const hash = hashOfSecret(parseToken(token)?.secret ?? new Uint8Array());
    await this.client.makeToken({ hash, name, role, invitation });
    return token;
  }

  async ended(job: string): Promise<void> {
    await this.client.job(job, { waitMs: 60_000 });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#browser.close();
    await this.cluster[Symbol.asyncDispose]();
  }
}

export async function paste(page: Page, text: string): Promise<void> {
  await page.getByLabel("Or paste a token").fill(text);
  await page.getByRole("button", { name: "Log in" }).click();
}

/** The headers with which anybody could use the page's session. */
export async function sessionOf(page: Page): Promise<Record<string, string>> {
  const cookies = await page.context().cookies();
  return {
    cookie: cookies.map(({ name, value }) => `${name}=${value}`).join("; "),
    "skein-page": (await page.evaluate(() => localStorage.getItem("skein-page-key"))) ?? "",
  };
}

export function launchBrowser(...args: string[]): Promise<Browser> {
  return chromium.launch({
    executablePath: findLightChromium() ?? "",
    args: ["--no-sandbox", "--disable-dev-shm-usage", "--disable-gpu", ...args],
  });
}

/** Starts counting the bytes that the page receives from masters. */
export async function countBytes(page: Page): Promise<() => number> {
  let bytes = 0;
  const session = await page.context().newCDPSession(page);
  session.on("Network.dataReceived", ({ dataLength }) => (bytes += dataLength));
  await session.send("Network.enable");
  return () => bytes;
}

/** Returns the page's accessibility violations according to axe, one per line. */
export async function violations(page: Page): Promise<string[]> {
  await page.evaluate(axe);
  return page.evaluate(async () => {
    const tags = ["wcag2a", "wcag2aa", "wcag21a", "wcag21aa", "wcag22aa", "best-practice"];
    const run = (globalThis as unknown as { axe: Axe }).axe.run(document, {
      runOnly: { type: "tag", values: tags },
      // Otherwise axe also computes a selector for every element that passes.
      resultTypes: ["violations"],
    });
    return (await run).violations.map(
      ({ id, nodes }) => `${id}: ${nodes.map(({ target }) => target.join(" ")).join(", ")}`,
    );
  });
}

export const scrollsSideways = (page: Page): Promise<boolean> =>
  page.evaluate(() => {
    const main = document.querySelector("main");
    return (
      document.documentElement.scrollWidth > innerWidth ||
      (main !== null && main.scrollWidth > main.clientWidth)
    );
  });

/** A master's sentence has its commands between backticks, and the page must show them as code. */
export const showsBackticks = async (page: Page): Promise<boolean> =>
  (await page.locator("body").innerText()).includes("`");

interface Axe {
  run(
    root: Document,
    options: object,
  ): Promise<{
    readonly violations: readonly {
      readonly id: string;
      readonly nodes: readonly { readonly target: readonly string[] }[];
    }[];
  }>;
}
