// From the URL of a database to the masters and a derived token, with masters in this process.
import { execFile } from "node:child_process";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { Server } from "node:http";
import { connect } from "node:net";
import { join } from "node:path";
import { pipeline } from "node:stream";
import { createServer } from "node:tls";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { clientOf, findCluster } from "../../../src/cli/connection/connection.ts";
import { lookUpForApp, lookUpForCli } from "../../../src/cli/connection/look-up.ts";
import { fakeIo, run } from "../../../src/cli/fakes.fixture.ts";
import { runCli } from "../../../src/cli/program.ts";
import { freePorts } from "../../../src/lib/port/free-ports.fixture.ts";
import { newKey } from "../../../src/lib/tls/certificate.ts";
import { Derivation, derivedPath } from "../../../src/master/access/derivation.ts";
import { bearing, skipAhead } from "../../../src/master/api/tokens/holders.fixture.ts";
import { listening, newFolder, patient } from "../../../src/master/listening.fixture.ts";
import type { MasterOptions } from "../../../src/master/master.ts";
import { newOwnToken } from "../../../src/master/storage/disk/token.ts";
import { formatToken, parseToken } from "../../../src/protocol/access/token.ts";
import { limits } from "../../../src/protocol/limits.ts";
import { root } from "../../suites/projects.ts";
import { hasPgBouncer, startPgBouncer } from "../../tools/pgbouncer.ts";
import { hasPostgres, Postgres, postgresPassword } from "../../tools/postgres.ts";
import { makeCertificates } from "../etcd-certificates.ts";

const forShop = (url: string, token?: string) => lookUpForApp({ url, app: "shop", token }, {});
const skein = (url: string, line: string) => run(line, { env: { DATABASE_URL: url } });

async function expectFailure(url: string, code: string, text: RegExp): Promise<void> {
  const said = await forShop(url).then(
    () => "no error",
    (error: Error & { code: string; hint: string }) =>
      `${error.code}: ${error.message} ${error.hint}`,
  );
  expect(said).toMatch(new RegExp(`^${code}: .*${text.source}`));
  expect(said).not.toContain(postgresPassword);
}

/** Only a new process reads NODE_EXTRA_CA_CERTS. */
function compiled(line: string, env: NodeJS.ProcessEnv, stdin = ""): Promise<string> {
  const args = [join(root, "dist/cli/main.js"), ...line.split(" ")];
  return new Promise((resolve) => {
    execFile(process.execPath, args, { env }, (_, out, err) => resolve(out + err)).stdin?.end(
      stdin,
    );
  });
}

/** Terminates TLS, and records both directions. */
async function startRouter() {
  const [port = 0, target = 0] = await freePorts(2);
  const { ca, server: files } = makeCertificates() ?? expect.unreachable("openssl is missing");
  const router = { url: `https://127.0.0.1:${port}`, ca, target, seen: "" };
  const pair = { cert: readFileSync(files.certFile), key: readFileSync(files.keyFile) };
  const server = createServer(pair, (near) => {
    const far = connect(router.target, "127.0.0.1");
    pipeline(near, far, near, () => {});
    for (const side of [near, far]) side.on("data", (data) => (router.seen += String(data)));
  });
  await once(server.listen(port, "127.0.0.1"), "listening");
  onTestFinished(() => void server.close());
  return router;
}

describe.skipIf(!hasPostgres() || !hasPgBouncer())(
  "a look-up (needs PostgreSQL and PgBouncer)",
  () => {
    let postgres: Postgres;
    beforeAll(async () => {
      postgres = await Postgres.start({ settings: { log_statement: "all" } });
    });
    afterAll(() => postgres[Symbol.asyncDispose]());

    async function start(url: string, more: Partial<MasterOptions> = {}) {
      const master = await listening(newFolder(), { journalUrl: url, ...more });
      const memos = async () =>
        (await postgres.query(`TABLE ${url.split("=").at(-1)}.memos`)).join();
      await expect.poll(memos, patient).toContain(master.address ?? master.url);
      return master;
    }

    test("gives all instances one token through a pooler, and the next only to a new start", async () => {
      await using pooler = await startPgBouncer(postgres);
      const master = await start(postgres.journalUrl({ schema: "many" }));
      const url = postgres.journalUrl({ schema: "many", port: pooler.port });
      await Promise.all([1, 2, 3, 4].map(() => forShop(url)));
      const { token, masters } = await forShop(url);
      expect(masters).toEqual([master.address]);
      const terms = { name: "shop", role: "app", app: "shop", queues: ["*"], expires: null };
      expect((await master.call("/v1/tokens")).json["items"]).toMatchObject([terms]);
      expect(await skein(url, "token revoke --database shop")).toMatchObject({ code: 0 });
      expect((await forShop(url, token)).token).toBe(token);
      expect((await master.call("/v1/tokens")).text).not.toContain("shop");
      const next = await forShop(url);
      expect((await master.call("/v1/whoami", bearing(next.token))).json).toMatchObject(terms);
      expect((await master.call("/v1/whoami", bearing(token))).text).toContain(
        "Restart the application",
      );
      expect(postgres.log).not.toContain(master.token);
    });

    test("works with a role that owns only its schema, and leaves no connection", async () => {
      await postgres.query(`CREATE ROLE owner LOGIN PASSWORD '${postgresPassword}';
      CREATE ROLE guest LOGIN PASSWORD '${postgresPassword}'; CREATE SCHEMA own AUTHORIZATION owner`);
      const url = postgres.journalUrl({ schema: "own" }).replace("test:", "owner:");
      await start(url);
      await forShop(`${url}&application_name=web`);
      const open = "SELECT pid FROM pg_stat_activity WHERE application_name = 'web'";
      await expect.poll(() => postgres.query(open), patient).toEqual([]);
      await expectFailure(url.replace("owner:", "guest:"), "invalid", /permission denied.*GRANT/);
    });

    test("names the remedy for each bad input, and says whether to try again", async () => {
      const url = postgres.journalUrl({ schema: "bad" });
      await expectFailure(url.replace("@", "x@"), "invalid", /Check the user and the password/);
      await expectFailure(`${url}&sslmode=yes`, "invalid", /`sslmode` has an unknown value/);
      await expectFailure(`${url}&host=${newFolder()}`, "unreachable", /PostgreSQL is running/);
      await expectFailure(url, "unreachable", /ever started.*skein master --database/);
      expect(await postgres.query("SELECT to_regnamespace('bad')")).toEqual([]);
      const master = await start(url);
      await master.stop();
      await expectFailure(url, "unreachable", new RegExp(`${master.address}.*--public-url`));
      await postgres.query("DELETE FROM bad.memos");
      await expectFailure(url, "unreachable", /is starting.*0\.11\.0/);
    });

    test("takes the masters' SKEIN_TOKEN from a command, but not from an application", async () => {
      const [url, token] = [postgres.journalUrl(), newOwnToken()];
      await start(url, { token, key: newKey() });
      await expectFailure(url, "invalid", /skein secrets.*`url` and an app's `token`/);
      const ofApp = lookUpForApp({ url, app: "shop" }, { SKEIN_TOKEN: token });
      await expect(ofApp).rejects.toThrow("skein secrets");
      const list = (SKEIN_TOKEN: string) =>
        run("token list --database", { env: { DATABASE_URL: url, SKEIN_TOKEN } });
      expect((await list("")).stderr).toContain("set SKEIN_TOKEN");
      expect((await list(newOwnToken())).stderr).toContain("is not theirs");
      expect((await list(token)).stdout).toContain("database-cli");
    });

    test("refuses a replica unless an app asks, and a copy that leads to the original's masters", async () => {
      const url = postgres.journalUrl();
      await start(url);
      const { token } = await forShop(url);
      await using copy = await postgres.synchronousStandby();
      await postgres.set("synchronous_standby_names", "");
      const ofCopy = url.replace(`:${postgres.port}/`, `:${copy.port}/`);
      await expectFailure(ofCopy, "unreachable", /read-only replica/);
      await expect(lookUpForCli({ url: ofCopy }, {})).rejects.toMatchObject({ code: "invalid" });
      await copy.promote();
      await expectFailure(ofCopy, "unreachable", /is a copy/);
      await expect(forShop(ofCopy, token)).rejects.toThrow("is a copy");
    });

    test("serves the commands, whose hints and audit name it", async () => {
      const url = postgres.journalUrl();
      const master = await start(url);
      const submitted = await skein(url, "run --database --detach -- true");
      expect(submitted.stderr).toMatch(/skein \w+ --database \w+/);
      for (const line of [
        `why --database ${submitted.stdout.trim()}`,
        `queue pause --database ${url} default`,
        "token create --database ci --for 1h",
        "invite --database ana",
        "master --database list",
        `backup --database ${join(newFolder(), "backup")}`,
      ]) {
        const { code, stderr } = await skein(url, line);
        expect.soft(code, `${line}: ${stderr}`).toBe(0);
      }
      expect((await skein(url, "doctor --database --all")).stdout).toContain(
        "database-cli, admin, until",
      );
      expect((await master.call("/v1/tokens")).text.match(/"name":"database-cli"/g)).toHaveLength(
        1,
      );
      const events = async () => (await skein(url, "events --database")).stdout;
      await expect.poll(events, patient).toContain("database-cli paused queue default");
    });

    test("lets a running command follow a master and renew its token, until that is revoked", async () => {
      const url = postgres.journalUrl();
      const first = await start(url);
      const client = await clientOf(await findCluster({ database: url }, {}), {}, () => {});
      const io = fakeIo({ env: { DATABASE_URL: url } });
      const ui = runCli(["ui", "--database", "--no-open"], io);
      await expect.poll(() => io.text.stderr, patient).toContain("keep it running");
      await first.stop();
      const second = await start(url, { id: "m2" });
      const { expires, masters } = await client.whoami();
      expect(masters[0]).toBe(second.address);
      await expect
        .poll(() => io.text.stderr, patient)
        .toContain(`connected to ${new URL(second.url).host}`);
      skipAhead(limits.derivedTokenMs);
      expect((await client.whoami()).expires).not.toBe(expires);
      await expect.poll(() => io.text.stderr, patient).toContain("The token was renewed");
      io.interrupt();
      await ui;
      await skein(url, "token revoke --database database-cli");
      await expect(client.whoami()).rejects.toThrow("revoked this token");
      expect((await second.call("/v1/tokens")).json["items"]).toEqual([]);
    });

    test("shows the status of a cluster that cannot write, and registers the token later", async () => {
      const url = postgres.journalUrl();
      const master = await start(url);
      const writable = () => postgres.set("default_transaction_read_only", "off");
      onTestFinished(writable);
      await postgres.set("default_transaction_read_only", "on");
      const client = await clientOf(await findCluster({ database: url }, {}), {}, () => {});
      expect(await client.whoami()).toMatchObject({ name: "database-cli", role: "viewer" });
      expect((await skein(url, "status --database")).stdout).toContain("read-only");
      await writable();
      await master.shows("/v1/masters", /leading/);
      expect((await client.tokens()).items).toMatchObject([
        { name: "database-cli", role: "admin" },
      ]);
    });

    test("keeps a token that is not registered away from a router", async () => {
      const [url, router] = [postgres.journalUrl(), await startRouter()];
      const master = await start(url, { publicUrl: router.url, proxyPort: router.target });
      const due = `${Math.floor(Date.now() / 3_600_000)}.0`;
      const secret = new Derivation(master.token).secret(undefined, due);
      const token = formatToken({ secret, pin: undefined });
      const direct = await fetch(`http://127.0.0.1:${router.target}/v1/jobs`, {
        headers: { authorization: `Bearer ${token}` },
      });
      expect.soft(direct.ok).toBe(false);
      onTestFinished(() => postgres.set("default_transaction_read_only", "off"));
      await postgres.set("default_transaction_read_only", "on");
      const env = { DATABASE_URL: url, NODE_EXTRA_CA_CERTS: router.ca };
      expect(await compiled("status --database", env)).toContain("Make the database writable");
      expect(router.seen).not.toMatch(/skn_[\w-]{43}/);
    });

    test("explains a public address that leads to a router's own 404", async () => {
      const [url, router, [proxyPort]] = [
        postgres.journalUrl(),
        await startRouter(),
        await freePorts(1),
      ];
      const other = new Server((_, response) => response.writeHead(404).end("404 Not Found"));
      await once(other.listen(router.target, "127.0.0.1"), "listening");
      onTestFinished(() => other.close().closeAllConnections());
      await start(url, { publicUrl: router.url, proxyPort });
      const env = { DATABASE_URL: url, NODE_EXTRA_CA_CERTS: router.ca };
      const explained = /Not Found \(\d+ tries, [\d.]+ s\)\.\s.*SKEIN_PUBLIC_URL/s;
      expect(await compiled("status --database", env)).toMatch(explained);
    });

    test("follows a restart of the database, which changes its id", async () => {
      const url = postgres.journalUrl();
      await start(url);
      const { databaseId, ...rest } = await forShop(url);
      await postgres.restart();
      const after = { ...rest, databaseId: expect.not.stringMatching(databaseId) };
      await expect.poll(() => forShop(url), patient).toEqual(after);
    });

    test("shows a router nothing that outlasts a revocation", async () => {
      const [url, router] = [postgres.journalUrl(), await startRouter()];
      const master = await start(url, { publicUrl: router.url, proxyPort: router.target });
      const careless = { DATABASE_URL: url, NODE_TLS_REJECT_UNAUTHORIZED: "0" };
      expect(await compiled("status --database", careless)).toContain("is not trusted");
      expect(router.seen).toBe("");
      const env = { DATABASE_URL: url, NODE_EXTRA_CA_CERTS: router.ca };
      const child = "master --ensure --json --app=shop --database=-";
      const printed = await compiled(child, env, JSON.stringify({ database: url }));
      const { masters, token } = JSON.parse(printed) as { masters: string[]; token: string };
      expect([masters, parseToken(token)]).toMatchObject([[router.url], { pin: undefined }]);
      const inThePast = { ...env, NODE_OPTIONS: "--import=data:text/javascript,Date.now=()=>1e12" };
      expect(await compiled("ui --database", inThePast)).toContain(`${router.url}/login#`);
      const ofCli = bearing(/skn_[\w-]{43}/.exec(router.seen)?.[0] ?? "");
      const body = { hash: "a".repeat(64), name: "lasting", role: "admin" };
      expect((await master.call("/v1/tokens", { ...ofCli, body })).status).toBe(403);
      for (const name of ["shop", "database-cli"])
        await compiled(`token revoke --database ${name}`, env);
      expect(router.seen).not.toContain(master.token);
      const statuses = new Set<number>();
      for (const [, bearer = ""] of router.seen.matchAll(/authorization: Bearer (\S+)/gi)) {
        statuses.add((await master.call(derivedPath, { ...bearing(bearer), body: "" })).status);
        expect((await master.call("/v1/whoami", bearing(bearer))).status).toBe(401);
      }
      expect(statuses).toEqual(new Set([200, 401]));
      expect((await master.call("/v1/tokens")).json["items"]).toEqual([]);
      [router.target = 0] = await freePorts(1);
      await start(postgres.journalUrl(), { publicUrl: router.url, proxyPort: router.target });
      expect(await compiled("status --database", env)).toContain("Another cluster");
    });
  },
);
