// Two masters that only nginx can reach, not even each other. The last test searches all that has passed the router.

import { createPrivateKey } from "node:crypto";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from "vitest";
import { delay } from "../../src/lib/abort.ts";
import { requestOnce } from "../../src/lib/http/pool.ts";
import { freePorts } from "../../src/lib/port/free-ports.fixture.ts";
import { Dialer } from "../../src/lib/tls/dialer.ts";
import { routes } from "../../src/protocol/routes.ts";
import { until } from "../processes/tools.ts";
import { installRelease, previousRelease } from "../released/releases.ts";
import { hasPostgres, Postgres, postgresPassword } from "../tools/postgres.ts";
import { Relay } from "../tools/relay.ts";
import { hasNginx, routerIdleMs, startRouter, type Router } from "../tools/router.ts";
import { Terminal } from "../tools/terminal.ts";
import { chromiumFound, launchBrowser } from "./dashboard.fixture.ts";

const app = `node ${join(import.meta.dirname, "public-port-app.mjs")}`;

describe.skipIf(!hasPostgres() || !hasNginx())(
  "behind a router (needs PostgreSQL and nginx)",
  () => {
    let terminal: Terminal;
    let postgres: Postgres;
    let router: Router;
    let env: Record<string, string>;
    let ownToken: string;
    let appToken: string;
    const masters: Awaited<ReturnType<typeof startMaster>>[] = [];
    const secrets: Record<string, string | Buffer> = { postgresPassword };

    const skein = async (line: string) =>
      JSON.parse((await terminal.ok(`skein ${line} --json --database`, env)).stdout);
    const byUrl = (url: string, token = appToken) => ({
      ...env,
      SKEIN_URL: url,
      SKEIN_TOKEN: token,
    });
    const isOk = (port: number, path: string) =>
      fetch(`http://127.0.0.1:${port}${path}`).then(
        ({ ok }) => ok,
        () => false,
      );

    async function startMaster(port: number) {
      const [main, closed] = await freePorts(2);
      const flags = `--data m${port} --listen 127.0.0.1 --port ${main} --advertise 127.0.0.1:${closed}`;
      const line = `skein master --database --public-url ${router.url} ${flags}`;
      const database = await Relay.open(() => postgres.port);
      const typed = terminal.start(line, {
        ...env,
        PORT: String(port),
        DATABASE_URL: postgres.tcpUrl(database.port),
      });
      await typed.prints(/master ready/);
      await until(() => isOk(port, "/readyz"));
      return { ...typed, port, main, database };
    }

    function findLeader() {
      return vi.waitUntil(async () => {
        const leads = await Promise.all(masters.map(({ port }) => isOk(port, "/leaderz")));
        return masters[leads.indexOf(true)];
      }, 60_000);
    }

    beforeAll(async () => {
      const ports = await freePorts(2);
      [terminal, postgres, router] = await Promise.all([
        Terminal.open(),
        Postgres.start(),
        startRouter(ports),
      ]);
      env = {
        DATABASE_URL: postgres.tcpUrl(),
        NODE_EXTRA_CA_CERTS: router.certificate,
        SKEIN_DATA: "",
      };
      env["XDG_STATE_HOME"] = terminal.home;
      for (const port of ports) masters.push(await startMaster(port));
      const read = (name: string) =>
        readFileSync(join(terminal.project, `m${ports[0]}`, name), "utf8");
      secrets["token"] = ownToken = read("token").trim();
      secrets["token's bytes"] = Buffer.from(ownToken, "base64url");
      secrets["key's text"] = read("tls.key").split("\n")[1] ?? "";
      secrets["key"] = Buffer.from(
        createPrivateKey(read("tls.key")).export({ format: "jwk" }).d ?? "",
        "base64url",
      );
      const headers = { authorization: `Bearer ${ownToken}` };
      const gateways = await fetch(`http://127.0.0.1:${masters[0]?.main}/v1/gateways`, { headers });
      secrets["key for calls"] = JSON.parse(await gateways.text()).key;
      ({ token: appToken } = await skein(
        `token create web --role app --app shop --via ${router.url}`,
      ));
    });
    afterAll(async () => {
      for (const part of [terminal, router, postgres]) await part[Symbol.asyncDispose]();
      for (const { database } of masters) database[Symbol.dispose]();
    });

    test.for(["database", "url and token"])(
      "a worker with %s runs steps, children, streams and large values",
      async (way) => {
        const { stdout, stderr } = await terminal.ok(
          `${app} work`,
          way === "database" ? env : byUrl(router.stickyUrl),
        );
        expect(JSON.parse(stdout), stderr).toEqual({ values: [1, 2, 3], isIntact: true });
        const { items } = await skein("job list --filter task:order");
        const logs = await terminal.ok(`skein logs ${items[0].id} --database`, env);
        expect(logs.stdout).toContain("the order has begun");
      },
    );

    test("a producer enqueues each job once, although a standby refuses half of its requests", async () => {
      const { stdout } = await terminal.ok(`${app} produce`, {
        ...byUrl(router.url),
        SKEIN_LINK: "0",
      });
      expect(JSON.parse(stdout)).toEqual({ created: 20 });
    });

    test("the router's limit on bodies is named", async () => {
      const { stdout } = await terminal.ok(`${app} tooLarge`, byUrl(router.strictUrl));
      const named = expect.stringContaining("A proxy in front of the master rejected");
      expect(JSON.parse(stdout)).toEqual({ input: named, result: named });
    });

    test("commands work, and send neither the cluster's own token nor an invitation", async () => {
      await terminal.ok("skein backup all.backup --database", env);
      await terminal.ok("skein status --database", env);
      await skein("incident --since 1h");
      await terminal.ok("skein data put all.backup --database", env);
      const invited = await terminal.ok("skein invite ana --database", env);
      expect(invited.stderr).toContain("private network");
      const [invitation = ""] = /skn_[\w-]+/.exec(invited.stdout) ?? [];
      secrets["invitation"] = invitation;
      const joining = await terminal.type(`skein join ${router.url} ${invitation}`, env);
      expect(joining.stderr).toMatch(/not\s+sent/);
      for (const command of ["skein status", `${app} work`, "skein worker"]) {
        const { stderr } = await terminal.type(command, byUrl(router.url, ownToken));
        expect(stderr, command).toContain("is a proxy");
      }
      const { code } = await terminal.type("skein job list", byUrl(router.url, ownToken));
      expect(code, "the exit code of `forbidden`").toBe(4);
    });

    test.for(["skein job list", `${app} work`])(
      "the certificate is always verified (%#)",
      async (command) => {
        const careless = { NODE_EXTRA_CA_CERTS: "", NODE_TLS_REJECT_UNAUTHORIZED: "0" };
        const { stderr } = await terminal.type(command, { ...byUrl(router.url), ...careless });
        expect(stderr).toContain("is not trusted");
      },
    );

    test.skipIf(!chromiumFound)(
      "the dashboard stays at the public address (needs Chromium)",
      async () => {
        const browser = await launchBrowser();
        onTestFinished(() => browser.close());
        const page = await browser.newPage({ ignoreHTTPSErrors: true });
        const origins = new Set<string>();
        page.on("request", (request) => origins.add(new URL(request.url()).origin));
        await page.goto(`${router.url}/login`);
        await page.getByLabel("Or paste a token").fill(ownToken);
        await page.keyboard.press("Enter");
        await page.getByText("so it was not sent").waitFor();
        await page.goto("about:blank");
        await page.goto((await skein("ui")).url);
        await page.waitForURL(`${router.url}/`);
        await page.goto(`${router.url}/jobs`);
        await terminal.ok("skein run --database --detach --name through-the-router -- true", env);
        await page.getByText("through-the-router").first().waitFor();
        expect([...origins]).toEqual([router.url]);
      },
    );

    test(`without a token, every route responds as on the proxy port of ${previousRelease}`, async () => {
      using release = installRelease(previousRelease);
      const [old = 0] = await freePorts(1);
      const master = terminal.start(
        `node ${release.cli} master --data old --port 0 --proxy-port ${old}`,
      );
      await until(() => isOk(old, "/readyz"));
      const others = ["session", "session/public", "link", "peer", "peer/snapshot", "peer/archive"];
      const requests = [
        ...Object.values(routes).map(({ method, path }) => ({
          method,
          path: path.replaceAll(/\/:\w+/g, "/1"),
        })),
        ...others.map((name) => ({ method: "GET", path: `/v1/${name}` })),
        ...["/metrics", "/livez", "/readyz", "/readyz?verbose"].map((path) => ({
          method: "GET",
          path,
        })),
        ...["/v1/logout", "/v1/login/roaming"].map((path) => ({ method: "POST", path })),
      ];
      const claims = {
        "x-forwarded-for": "127.0.0.1",
        "skein-forwarded": "1",
        "skein-forwarded-port": "public",
      };
      const responsesOf = async (port: number) => {
        const seen = [];
        for (const headers of [claims, { connection: "upgrade", upgrade: "websocket" }]) {
          for (const request of requests) {
            const origin = `http://127.0.0.1:${port}`;
            const { statusCode, body } = await requestOnce(new Dialer(), {
              origin,
              headers,
              ...request,
            });
            const text = await body.text();
            seen.push([request, statusCode, text.startsWith("{") ? JSON.parse(text).detail : text]);
          }
        }
        return seen;
      };
      const expected = await responsesOf(old);
      master.child.kill();
      await master.ended;
      for (const { port } of masters) expect(await responsesOf(port)).toEqual(expected);
    });

    test("a worker leaves a leader that has lost the database, and cannot know its successor", async () => {
      const running = terminal.start(`${app} hold`, env);
      await running.prints(/holding/);
      const { port, database } = await findLeader();
      database.greet = () => "reset";
      database.cutAll();
      await until(async () => (await findLeader()).port !== port);
      const headers = { authorization: `Bearer ${appToken}` };
      expect((await fetch(`http://127.0.0.1:${port}/v1/version`, { headers })).status).toBe(503);
      running.child.kill("SIGUSR2");
      const { stdout, stderr } = await running.ended;
      database.greet = () => "accept";
      expect(stdout.trim(), stderr).toBe('{"attempt":1}');
      await until(() => isOk(port, "/readyz"));
    });

    test("an attempt and its followed log outlast the idle timeout and the leader", async () => {
      const running = terminal.start(`${app} hold`, env);
      await running.prints(/holding/);
      const { items } = await skein("job list --filter task:held");
      const following = terminal.start(`skein logs ${items[0].id} --follow --database`, env);
      await following.prints(/before the pause/);
      await delay(routerIdleMs + 500);
      const leader = await findLeader();
      leader.child.kill();
      expect((await leader.ended).code).toBe(0);
      // The router keeps choosing the stopped master, and responds with its own error page.
      running.child.kill("SIGUSR2");
      const { stdout, stderr } = await running.ended;
      expect(stdout.trim(), stderr).toBe('{"attempt":1}');
      expect(stderr).not.toMatch(/lost connection/i);
      await following.prints(/after the pause/);
    });

    test("an attempt that has begun on a private network continues through the router", async () => {
      for (const { child } of masters) child.kill();
      await Promise.all(masters.map(({ ended }) => ended));
      const direct = terminal.start("skein master --database --listen 127.0.0.1 --port 0", env);
      await direct.prints(/master ready/);
      const running = terminal.start(`${app} hold`, env);
      await running.prints(/holding/);
      direct.child.kill();
      await direct.ended;
      running.child.kill("SIGUSR2");
      masters.push(await startMaster(masters[0]?.port ?? 0));
      const { stdout, stderr } = await running.ended;
      expect(stdout.trim(), stderr).toBe('{"attempt":1}');
    });

    test("no secret of the cluster has passed the router, in either direction", async () => {
      const plaintext = router.plaintext();
      // These show that the recording is readable, also within sessions and links.
      for (const text of [appToken, "skein-resend", "\xa5hello", '"path":"/v1/enqueue"'])
        expect(plaintext.includes(text, 0, "latin1"), text).toBe(true);
      for (const [name, secret] of Object.entries(secrets)) {
        const bytes = Buffer.from(secret);
        for (const encoding of ["latin1", "hex", "base64", "base64url"] as const)
          expect(
            plaintext.includes(bytes.toString(encoding), 0, "latin1"),
            `${name} in ${encoding}`,
          ).toBe(false);
      }
    });
  },
);
