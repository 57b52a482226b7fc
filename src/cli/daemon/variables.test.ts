import { mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { writeJournalUrl } from "../../locations/journal-file.ts";
import { newKey } from "../../lib/tls/certificate.ts";
import { newToken } from "../../protocol/access/token.ts";
import { secretFiles, withoutSecrets } from "../../sdk/secret-names.ts";
import { givenKey } from "../connection/given-key.ts";
import { run } from "../fakes.fixture.ts";
import { formatAppTokens, parseAppTokens } from "./app-tokens.ts";
import { defaultMasterId } from "./master-id.ts";
import { journalKeys } from "./sandbox-flag.ts";
import { sharedToken, withListenVariables } from "./variables.ts";
import { idOfHost } from "./worker-offer.ts";

test("variables say where to listen, and a flag wins", () => {
  const env = { SKEIN_LISTEN: "all", SKEIN_ADVERTISE: "a.test" };
  expect(withListenVariables({}, env)).toEqual({ listen: true, advertise: "a.test" });
  expect(withListenVariables({ listen: "::1" }, env).listen).toBe("::1");
  expect(withListenVariables({}, { SKEIN_LISTEN: "" })).toEqual({});
});

test("the sandbox finds the client key in a journal's URL, whatever its password is", () => {
  expect(journalKeys("postgres://a:b?c@db.test/d?sslkey=/x.key")).toEqual(["/x.key"]);
  expect(journalKeys("etcds://a:1,b:1/skein?cert=/x.pem&key=/x.key")).toEqual(["/x.key"]);
});

test("a damaged key or token is refused by its variable's name", () => {
  const key = newKey();
  expect(givenKey({ SKEIN_KEY: key })).toBe(key);
  expect(() => givenKey({ SKEIN_KEY: key.slice(0, 90) })).toThrow(/^SKEIN_KEY does not contain/);
  const env = { SKEIN_WORKER_TOKEN: "skn_cut" };
  expect(() => sharedToken("worker", env)).toThrow(/^SKEIN_WORKER_TOKEN does not contain/);
});

test("the tokens of apps keep their scopes, and a damaged entry is refused without being shown", () => {
  const [a, b] = [newToken(undefined), newToken(undefined)];
  const tokens = [
    { role: "app", token: a, scope: { app: "@acme/shop", queues: ["mail:eu", "search-*"] } },
    { role: "app", token: b, scope: { app: "blog", queues: [] } },
  ] as const;
  expect(parseAppTokens(formatAppTokens(tokens))).toEqual(tokens);
  for (const entry of [b, `blog:${b.slice(0, -1)}`, `blog:${b}:a b`, `"blog:${b}"`, `blog:${a}`])
    expect(() => parseAppTokens(`shop:${a},${entry}`)).toThrow(/^Entry 2 of (?!.*skn_)/);
});

test("for a public address, `skein secrets` prints only the tokens of apps", async () => {
  const { stdout, stderr } = await run("secrets --app shop --public");
  expect(stdout).toMatch(/^SKEIN_APP_TOKENS=shop:(\S+)\nSKEIN_APP_TOKEN_SHOP=\1\n$/);
  expect(stderr).toContain("Set SKEIN_APP_TOKENS on every master.");
});

test("a child gets no secret, and a sandbox learns which files to hide", () => {
  const kept = { SKEIN_GRACE: "5s", SSL_CERT_FILE: "/ca" };
  const secrets = { SKEIN_JOURNAL: "a", SKEIN_STORE_SECRET_KEY: "b", SKEIN_GATEWAY_TOKEN: "c" };
  const env = {
    ...kept,
    ...secrets,
    SKEIN_TOKEN: "d",
    SKEIN_APP_TOKENS: "e",
    SKEIN_APP_TOKEN_SHOP: "f",
    SKEIN_KEY_FILE: "/key",
  };
  expect([withoutSecrets(env), secretFiles(env)]).toEqual([kept, ["/key"]]);
});

test("after a move to etcd, a master that is given the URL stays m1, unless it has run under its host's name", () => {
  const [root, url] = [mkdtempSync(join(tmpdir(), "skein-ids-")), "etcd://etcd.test:2379/skein"];
  onTestFinished(() => rmSync(root, { recursive: true }));
  mkdirSync(join(root, "masters", "m1"), { recursive: true });
  expect(defaultMasterId(root, url)).toBe(idOfHost());
  writeJournalUrl(root, url);
  expect(defaultMasterId(root, url)).toBe("m1");
  mkdirSync(join(root, "masters", idOfHost()));
  expect(defaultMasterId(root, url)).toBe(idOfHost());
});

test("on PostgreSQL, a master's id lasts as long as its folder, also through a move", () => {
  const root = mkdtempSync(join(tmpdir(), "skein-ids-"));
  onTestFinished(() => rmSync(root, { recursive: true }));
  const idIn = (name: string) => defaultMasterId(join(root, name), "postgres://db.test/app");
  expect(idIn("a")).toBe(idIn("a"));
  expect(idIn("b")).not.toBe(idIn("a"));
  mkdirSync(join(root, "moved", "masters", "m1"), { recursive: true });
  expect(idIn("moved")).toBe("m1");
});
