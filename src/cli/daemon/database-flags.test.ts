import { expect, test } from "vitest";
import { impliedByDatabase } from "./database-flags.ts";

type Case<Result> = [
  Parameters<typeof impliedByDatabase>[0],
  Record<string, string | undefined>,
  Result,
];

const url = "postgres://ana:hunter2@db.invalid/app";
const publicUrl = "https://jobs.example.com";
const implied = ([flags, env]: Case<unknown>) =>
  impliedByDatabase({ database: true, ...flags }, { DATABASE_URL: url, ...env });

test("without --database, neither DATABASE_URL nor PORT is read", () => {
  expect(impliedByDatabase({}, { DATABASE_URL: url, PORT: "x" })).toBeUndefined();
});

test.for<Case<object>>([
  [{}, { DATABASE_URL: `"${url}"\n` }, { journal: url, listen: true, port: 7420, nextPort: true }],
  [{}, { SKEIN_JOURNAL: url, SKEIN_LISTEN: "10.0.0.1" }, { listen: "10.0.0.1" }],
  [{ host: "127.0.0.1" }, {}, { listen: "127.0.0.1" }],
  [{}, { PORT: "8080" }, { port: 7420, probePort: 8080 }],
  [{}, { PORT: "7420" }, { port: 7422, probePort: 7420 }],
  [{ port: 8080 }, { PORT: "8080" }, { port: 8080, probePort: undefined, nextPort: false }],
  [
    {},
    { PORT: "7420", SKEIN_PUBLIC_URL: `${publicUrl}:443/` },
    { publicUrl, port: 7422, proxyPort: 7420 },
  ],
  [{ publicUrl, proxyPort: 7430 }, { PORT: "8080" }, { proxyPort: 7430 }],
])("%j with %j implies %j", (row) => {
  expect(implied(row)).toMatchObject(row[2]);
});

test.for<Case<RegExp>>([
  [{}, { DATABASE_URL: undefined }, /is not set/],
  [{}, { DATABASE_URL: " " }, /is empty/],
  [{ database: "" }, {}, /--database is empty/],
  [{}, { DATABASE_URL: `prisma+${url}` }, /not a PostgreSQL URL/],
  [{}, { SKEIN_JOURNAL: `${url}2` }, /SKEIN_JOURNAL specify different/],
  [{ journal: "etcd://a/b" }, {}, /--journal specify different/],
  [{ database: undefined, publicUrl }, {}, /requires --database/],
  [{ publicUrl }, {}, /PORT is not set/],
  [{ publicUrl, port: 80 }, { PORT: "80" }, /are both 80/],
  [{}, { PORT: "tcp://a:1" }, /not a valid port/],
  [{ publicUrl: "http://jobs.example.com" }, {}, /must begin with https/],
  [{ publicUrl: `${publicUrl}/skein` }, {}, /must not have a path/],
  [{ publicUrl: "https://${DOMAIN}" }, {}, /not a valid/],
  [{}, { SKEIN_PUBLIC_URL: url }, /SKEIN_PUBLIC_URL is not a valid/],
])("%j with %j is refused, without the password", (row) => {
  expect(() => implied(row)).toThrow(row[2]);
  expect(() => implied(row)).not.toThrow("hunter2");
});

test.for([
  "schema=staging",
  "search_path=qa,public",
  "search_path=$user",
  "options=-c%20search_path%3Dqa",
  "options=-c+statement_timeout=5+-cSEARCH_PATH=qa",
  "schema=public&options=--search-path=pg_catalog,%5C%20qa",
])("a URL with %s requires skein_schema, but only for --database", (query) => {
  const database = `${url}?${query}`;
  expect(() => impliedByDatabase({ database }, {})).toThrow("has no skein_schema");
  expect(impliedByDatabase({ database: `${database}&skein_schema=skein` }, {})).toBeDefined();
  expect(impliedByDatabase({ journal: database }, {})).toBeUndefined();
});

test.for([
  "schema=public",
  "schema=&search_path=",
  "search_path=public,extensions",
  "options=-c%20search_path=%22$user%22,%5C%20PUBLIC%20-c%20jit=off",
])("a URL with %s needs no skein_schema", (query) => {
  const database = `${url}?${query}`;
  expect(impliedByDatabase({ database }, {})).toMatchObject({ journal: database });
});
