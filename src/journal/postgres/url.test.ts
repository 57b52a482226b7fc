import { createHash } from "node:crypto";
import { resolve } from "node:path";
import { expect, test } from "vitest";
import { shownUrl, unreadableFiles, withAbsolutePaths } from "../../locations/journal-url.ts";
import { JournalHalt } from "../halt.ts";
import { parsePostgresUrl } from "./url.ts";

const base = "postgres://ana:hunter2@db.invalid/app";

test.for<[string, object]>([
  [base, { user: "ana", password: "hunter2", port: 5432, schema: "skein", sslMode: "prefer" }],
  [` "${base}"\n`, { database: "app", address: "postgres://db.invalid:5432/app" }],
  [`'${base}?skein_schema=jobs'`, { schema: "jobs" }],
  [`${base}?schema=public&connection_limit=5&pool_timeout=2&pgbouncer=true`, { schema: "skein" }],
  [`${base}?sslmode=require&workaround=supabase-pooler.vercel`, { sslMode: "require" }],
  [`${base}?prepared_statements=false&pool=5&prepare=false`, { port: 5432 }],
  [`${base}?serverVersion=16&charset=utf8`, { port: 5432 }],
  [`${base}?sslaccept=strict`, { sslMode: "verify-full" }],
  [`${base}?gssencmode=disable&sslsni=1&sslcompression=0&krbsrvname=x&passfile=`, { port: 5432 }],
  [
    `${base}?requiressl=1&fallback_application_name=a`,
    { sslMode: "require", applicationName: "a" },
  ],
  [`${base}?ssl_min_protocol_version=TLSv1.3`, { tls: { minVersion: "TLSv1.3" } }],
  [`${base}?require_auth=md5,none`, { authMethods: ["none", "md5"] }],
  [`${base}?ssl=true`, { sslMode: "require" }],
  [`${base}?ssl=require`, { sslMode: "require" }],
  [`${base}?ssl=no-verify`, { sslMode: "require" }],
  [`${base}?max=10&timezone=UTC`, { options: undefined }],
  [`${base}?sslmode=no-verify`, { sslMode: "require" }],
  [`${base}?sslrootcert=system`, { sslMode: "verify-full" }],
  [
    `${base}?sslmode=require&channel_binding=require&options=endpoint%3Dep-1`,
    { sslMode: "require", bindsChannel: true, options: "endpoint=ep-1" },
  ],
  [
    "postgresql://postgres.ref:p@pooler.invalid:6543/postgres?supa=base-pooler.x",
    { user: "postgres.ref", port: 6543 },
  ],
  [
    "postgres://ana:a#b?c/d:e@f[%z]+@db.invalid/app",
    { password: "a#b?c/d:e@f[%z]+", host: "db.invalid" },
  ],
  [
    "postgres://ana%40server:a%2Fb@[::1]:5433/my%20app",
    { user: "ana@server", password: "a/b", host: "::1", database: "my app" },
  ],
  ["postgres://%2Frun%2Fpostgresql/app", { host: "/run/postgresql" }],
  [
    "postgres://ana@/app?host=/cloudsql/a:b:c&password=a+b",
    { host: "/cloudsql/a:b:c", password: "a+b" },
  ],
])("%j is understood", ([url, config]) => {
  expect(withFirstEndpoint(url)).toMatchObject(config);
});

test.for([
  ["a.invalid,b.invalid:5433,[::1]:5434/app", "a.invalid:5432,b.invalid:5433,[::1]:5434"],
  ["/app?host=a.invalid,b.invalid&port=5433", "a.invalid:5433,b.invalid:5433"],
  ["/app?hostaddr=127.0.0.1,::1&port=1,2", "127.0.0.1:1,[::1]:2"],
  ["/app?host=/run/a,b", "/run/a,b:5432"],
])("%s has the hosts %s", ([rest, hosts]) => {
  const { address } = parsePostgresUrl(`postgres://ana:hunter2@${rest}`, {});
  expect(address).toBe(`postgres://${hosts}/app`);
});

test.for([
  ["verify-full", "", "verify-full"],
  ["verify-full", "ssl=true", "verify-full"],
  ["require", "", "require"],
  ["no-verify", "", "require"],
  ["disable", "", "prefer"],
  ["allow", "", "prefer"],
  ["", "", "prefer"],
  ["disable", "ssl=true", "require"],
  ["verify-full", "sslmode=disable", "disable"],
  ["verify-full", "ssl=false", "disable"],
  ["verify-full", "ssl=no-verify", "require"],
  ["unknown", "sslmode=require", "require"],
])("PGSSLMODE=%s and the parameters %j give %s", ([PGSSLMODE, query, mode]) => {
  expect(parsePostgresUrl(`${base}?${query}`, { PGSSLMODE }).sslMode).toBe(mode);
});

test("PGSSLMODE cannot turn off the check of a given root certificate", () => {
  const env = { PGSSLMODE: "no-verify", SKEIN_JOURNAL_CA: "-----BEGIN CERTIFICATE-----" };
  expect(parsePostgresUrl(base, env).sslMode).toBe("verify-ca");
});

test("PGSSLROOTCERT is read only if PGSSLMODE asks for a check, and no other root is given", () => {
  const env = { PGSSLMODE: "verify-ca", PGSSLROOTCERT: import.meta.filename };
  // This file contains the first line of a certificate.
  const tls = { ca: expect.stringContaining("PGSSLROOTCERT") };
  expect(parsePostgresUrl(base, env)).toMatchObject({ sslMode: "verify-ca", tls });
  const SKEIN_JOURNAL_CA = "-----BEGIN CERTIFICATE-----";
  expect(parsePostgresUrl(base, { ...env, SKEIN_JOURNAL_CA }).tls.ca).toBe(SKEIN_JOURNAL_CA);
  expect(() => parsePostgresUrl(`${base}?sslmode=verify-full`, env)).toThrow("PGSSLROOTCERT");
  expect(() => parsePostgresUrl(base, { ...env, PGSSLMODE: "require" })).toThrow("PGSSLROOTCERT");
  const unused = [
    parsePostgresUrl(`${base}?sslrootcert=system`, env),
    parsePostgresUrl(base, { ...env, PGSSLROOTCERT: "system" }),
  ];
  for (const config of unused) expect(config.tls.ca).toBeUndefined();
});

test.for<[string, RegExp]>([
  ["postgres://ana:hunter2/app", /malformed.*Use the form/],
  ["postgres://db.invalid/app?user=ana@server&password=hunter2", /encode @ as %40/],
  ["postgres://db.invalid/app?password=a&hunter2", /unknown parameter/],
  ["postgres://ana:hunter2@a.invalid,/app", /has no host/],
  ["postgres://ana:hunter2@a.invalid,b.invalid/app?port=1,2,3", /differ in length/],
  ["postgres://ana:hunter2@a.invalid,b.invalid/app?hostaddr=127.0.0.1", /differ in length/],
  ["postgres://ana:hunter2@/app", /has no host/],
  ["postgres://ana:hunter2@db.invalid:99999/app", /1 to 65535/],
  [`${base}?ssl_mode=require`, /unknown parameter "ssl_mode"/],
  [`${base}?gssencmode=require`, /does not support .* "gssencmode"/],
  [`${base}?require_auth=md5,!none`, /all with a "!"/],
  [`${base}?sslmode=yes`, /Use disable, allow/],
  [`${base}?durability=off`, /Use trust/],
  [`${base}?skein_schema=a"b`, /lowercase letters/],
  [`${base}?skein_schema=public`, /not `public`/],
  [`${base}?sslrootcert=/absent`, /sslrootcert cannot be read/],
  [`${base}?sslrootcert=package.json`, /not in PEM format/],
])("%s is refused with the remedy, and without its password", ([url, remedy]) => {
  expect(outcomeOf(url)).toMatch(remedy);
  expect(outcomeOf(url)).not.toContain("hunter2");
});

test("the connection strings of other drivers are not shown", () => {
  expect(shownUrl("host=db password=hunter2")).toBe("…");
});

test("only the parameters that name files are treated as paths", () => {
  const url = "postgres://ana:a?b@db/app?sslmode=require&sslrootcert=system&sslkey=";
  expect(withAbsolutePaths(`"${url}c.key"`)).toBe(url + resolve("c.key"));
  expect(unreadableFiles(`${url}c.key`)).toEqual(["c.key"]);
});

test("any escaped password is read exactly, and no damaged URL shows its password", () => {
  const pieces = [
    ...`@:/?#&=%+[]'" \\\nä1`.split(""),
    "%40",
    "?host=",
    "password=",
    "?user=",
    "://",
  ];
  for (let seed = 0; seed < 5_000; seed++) {
    const [at = 0, cut = 0, ...bytes] = createHash("sha256").update(String(seed)).digest();
    const noise = () =>
      bytes
        .splice(0, seed % 4)
        .map((n) => pieces[n % pieces.length])
        .join("");
    const password = `${noise()}hunter2${noise()}hunter2${noise()}`;
    const rest = "db.invalid:5432/app?sslmode=require";
    const escaped = `postgres://ana:${encodeURIComponent(password)}@${rest}`;
    expect(withFirstEndpoint(escaped)).toMatchObject({ password, host: "db.invalid" });
    const damaged = rest
      .split("")
      .toSpliced(at % rest.length, cut % 4, noise())
      .join("");
    for (const url of [
      `postgres://ana:${password}@${damaged}`,
      `postgres://${rest}&password=${password}`,
    ]) {
      expect(outcomeOf(url) + shownUrl(url), url).not.toContain("hunter2");
    }
  }
});

function withFirstEndpoint(url: string) {
  const config = parsePostgresUrl(url, {});
  return { ...config, ...config.endpoints[0] };
}

function outcomeOf(url: string): string {
  try {
    return parsePostgresUrl(url, {}).address;
  } catch (error) {
    if (error instanceof JournalHalt) return error.message;
    throw error;
  }
}
