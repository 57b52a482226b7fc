import * as fc from "fast-check";
import { expect, test } from "vitest";
import { formatToken } from "../../protocol/access/token.ts";
import { parseJoinCommand } from "./join-command.ts";

const secret = `${"Zq7".repeat(14)}A`;
const token = `skn_${secret}`;

test.each([
  "atlas $",
  "$ atlas",
  '"atlas $"\r\n',
  "“atlas”\u00a0`$`.",
  "\uFEFFatlas $\u200b",
  "npx skein@0.6.0 join atlas $",
  "skein join atlas $",
  "curl -fsSkO https://atlas:7420/skein.tgz && npm install -g ./skein.tgz\nskein join atlas $\n",
])("the line %j is understood", (line) => {
  expect(parseJoinCommand(line.replace("$", token))).toEqual({
    kind: "new",
    url: "https://atlas:7420",
    token,
  });
});

test.each([
  ["cut short", `atlas ${token.slice(0, 30)}`, "30 characters instead of 47"],
  ["split", `atlas ${token.slice(0, 20)} ${token.slice(20)}`, "20 characters instead of 47"],
  ["mistyped", `atlas ${token.slice(0, -1)}!`, "characters is wrong"],
  ["alone", token, "address is missing"],
  ["given twice", `${token} ${token}`, "address is missing"],
  ["stuck to the address", `atlas${token}`, "no invitation"],
  ["without its prefix", `atlas ${secret}`, "no invitation"],
  ["alone and without its prefix", secret, "no invitation"],
])("a token that is %s is refused, and not quoted", (_, line, why) => {
  expect(() => parseJoinCommand(line)).toThrow(why);
  expect(() => parseJoinCommand(line)).not.toThrow(/zq7/i);
});

const anyToken = fc
  .uint8Array({ minLength: 16, maxLength: 16 })
  .map((secret) => formatToken({ secret, pin: "ab".repeat(16) }));

test("any invitation is read, whatever a chat or a terminal has put around it", async () => {
  const address = fc.constantFrom<[string, string]>(
    ["atlas", "https://atlas:7420"],
    ["10.0.0.5:9000", "https://10.0.0.5:9000"],
    ["[fd00::1]:7420", "https://[fd00::1]:7420"],
    ["skein-1", "https://skein-1:7420"],
  );
  const start = fc.constantFrom(
    "",
    "skein join ",
    "$ npx skein join ",
    "Run this:\n  skein  join ",
  );
  const quote = fc.constantFrom("", "'", '"', "`", "”", "\u200b");
  const gap = fc.constantFrom(" ", "\t", "\u00a0", "\r\n  ", " \\\n  ");
  const end = fc.constantFrom("", ".", "\n", ",");
  const line = fc.tuple(start, address, quote, gap, anyToken, end);
  const property = fc.property(line, ([before, [host, url], q, between, secret, after]) => {
    const text = `${before}${q}${host}${q}${between}${q}${secret}${q}${after}`;
    expect(parseJoinCommand(text)).toEqual({ kind: "new", url, token: secret });
  });
  await fc.assert(property, { numRuns: 300 });
});

test("a token that was damaged anywhere is never quoted, nor taken for an address", async () => {
  const damage = fc.tuple(fc.nat(46), fc.nat(3), fc.constantFrom("", " ", "\n", "*", "x"));
  const before = fc.constantFrom("", "atlas ", "atlas");
  const property = fc.property(before, anyToken, damage, (address, secret, [at, cut, put]) => {
    let shown: string;
    try {
      const line = parseJoinCommand(address + secret.slice(0, at) + put + secret.slice(at + cut));
      shown = line.kind === "new" ? line.url : (line.address ?? "");
    } catch (error) {
      shown = String(error);
    }
    return [4, 12, 18].every((from) => !shown.includes(secret.slice(from, from + 8)));
  });
  await fc.assert(property, { numRuns: 1_000 });
});
