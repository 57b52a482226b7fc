import { expect, test } from "vitest";
import { etcdLogins } from "./etcd/url.ts";
import { Logins } from "./logins.ts";
import { changeOfConfig, parsePostgresUrl } from "./postgres/url.ts";

function loginsOf(url: string, read: () => string) {
  const source = { name: "FILE", read, accepted() {} };
  const parse = (text: string) => parsePostgresUrl(text, {});
  return url.startsWith("etcd")
    ? etcdLogins(url, source)
    : new Logins({ url, source, parse, changeOf: changeOfConfig });
}

test.each([
  "postgres://ana:first@db.test:5433/app?skein_schema=jobs&sslmode=verify-full",
  "etcds://ana:first@a.test:2379,b.test:2379/skein",
])("no beginning of a rotated %s is used or quoted, and the complete one is used", (url) => {
  const next = url.replace("first", "31337");
  let text = "";
  const logins = loginsOf(url, () => text);
  for (let length = 0; length < next.length; length++) {
    text = next.slice(0, length);
    expect(logins.read().url).toBe(url);
    expect(JSON.stringify(logins.warnings())).toMatch(/^(?!.*313).*FILE/);
  }
  text = next;
  expect([logins.warnings(), logins.read().url]).toEqual([[], next]);
});

test("another user is followed, unless the database is named after the user", () => {
  const follows = (url: string) => loginsOf(url, () => url.replace("ana", "bo")).read().url !== url;
  expect(["postgres://ana@db.test/app", "postgres://ana@db.test"].map(follows)).toEqual([
    true,
    false,
  ]);
});
