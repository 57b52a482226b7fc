// Two masters on PostgreSQL, each with its own directory, host name and certificate. To a browser they are two sites.

import { join } from "node:path";
import type { Browser, Page } from "playwright-core";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { freePorts } from "../../src/lib/port/free-ports.fixture.ts";
import { certificateFor, newKey } from "../../src/lib/tls/certificate.ts";
import { hasPostgres, Postgres } from "../tools/postgres.ts";
import { Terminal, type Typed } from "../tools/terminal.ts";
import { chromiumFound, launchBrowser, paste, sessionOf } from "./dashboard.fixture.ts";

interface Host {
  readonly name: string;
  readonly port: number;
  readonly origin: string;
}

const hostAt = (name: string, port: number) => ({ name, port, origin: `https://${name}:${port}` });

describe.skipIf(!hasPostgres() || chromiumFound === undefined)(
  "masters with two host names (needs PostgreSQL and Chromium)",
  () => {
    let terminal: Terminal;
    let postgres: Postgres;
    let browser: Browser;
    let env: Record<string, string>;
    let one: Host;
    let two: Host;
    const running = new Map<Host, Typed>();

    const skein = async (line: string) =>
      JSON.parse((await terminal.ok(`skein ${line} --json --database`, env)).stdout);

    async function start(host: Host, data = host.name): Promise<void> {
      const { name, port } = host;
      const place = `--data ${data} --listen 127.0.0.1 --port ${port} --advertise ${name}:${port}`;
      const line = `skein master --database ${place} --cert ${name}.pem --key ${name}.key`;
      const master = terminal.start(line, env);
      running.set(host, master);
      await master.prints(/master ready/);
    }

    async function kill(process: Typed | undefined): Promise<void> {
      process?.child.kill("SIGKILL");
      await process?.ended;
    }

    async function newPage(): Promise<Page> {
      const page = await browser.newPage({ ignoreHTTPSErrors: true });
      page.setDefaultTimeout(60_000);
      onTestFinished(() => page.close());
      return page;
    }

    /** Over plain HTTP, which a master serves to its own machine. */
    const statusAt = async ({ port }: Host, headers: Record<string, string>) =>
      (await fetch(`http://127.0.0.1:${port}/v1/whoami`, { headers })).status;

    beforeAll(async () => {
      [terminal, postgres, browser] = await Promise.all([
        Terminal.open(),
        Postgres.start(),
        launchBrowser("--host-resolver-rules=MAP *.test 127.0.0.1", "--no-proxy-server"),
      ]);
      env = {
        DATABASE_URL: postgres.tcpUrl(),
        NODE_OPTIONS: `--import ${join(import.meta.dirname, "test-names.mjs")}`,
        SKEIN_DATA: "",
        XDG_STATE_HOME: terminal.home,
      };
      const [first = 0, second = 0] = await freePorts(2);
      [one, two] = [hostAt("one.test", first), hostAt("two.test", second)];
      for (const host of [one, two]) {
        const key = newKey();
        await terminal.write(`${host.name}.key`, key);
        await terminal.write(`${host.name}.pem`, certificateFor(key, host.name));
        await start(host);
      }
    });
    afterAll(async () => {
      await browser.close();
      for (const part of [terminal, postgres]) await part[Symbol.asyncDispose]();
    });

    test("a page and a tunnel continue at the other host, and their sessions end for good", async () => {
      const { token } = await skein("token create olga --role operator");
      const direct = await newPage();
      await direct.goto(`${one.origin}/masters`);
      await paste(direct, token);
      await direct.getByText(two.origin, { exact: true }).waitFor();
      const copy = await sessionOf(direct);
      expect(await statusAt(two, copy)).toBe(200);

      const ui = terminal.start("skein ui --no-open --database", env);
      const [link] = await ui.prints(/http:\/\/127\.0\.0\.1:\d+\/login#\S+/);
      const tunnelled = await newPage();
      await tunnelled.goto(link);
      await tunnelled.getByRole("navigation").waitFor();

      await kill(running.get(one));
      await skein("queue set film --weight 2");
      for (const page of [direct, tunnelled])
        await page.getByRole("link", { name: "Queues" }).click();
      await direct.getByRole("button", { name: "Pause film" }).click();
      await direct.getByRole("dialog").getByRole("button", { name: "Pause" }).click();
      await tunnelled.getByRole("button", { name: "Resume film" }).click();
      await direct.getByRole("button", { name: "Pause film" }).waitFor();

      const colleague = await newPage();
      await colleague.goto(
        await direct.getByRole("link", { name: `${two.origin}/queues` }).innerText(),
      );
      await paste(colleague, token);
      await colleague.getByRole("button", { name: "Pause film" }).waitFor();

      await direct.getByRole("button", { name: "Log out" }).click();
      await direct.getByText("You have logged out, and the session has ended.").waitFor();
      expect(await statusAt(two, copy)).toBe(401);

      // The page has all that another program on the tunnel's port could learn.
      await kill(ui);
      await tunnelled.getByText("the session has ended with it").waitFor();
      expect(await statusAt(two, await sessionOf(tunnelled))).toBe(401);
      terminal.start(`skein ui --no-open --database --port ${new URL(link).port}`, env);
      await tunnelled.getByText("its session has ended").waitFor();

      await kill(running.get(two));
      await start(one, "empty");
      await expect.poll(() => statusAt(one, copy)).toBe(401);
      expect(await statusAt(one, await sessionOf(colleague))).toBe(200);
    });
  },
);
