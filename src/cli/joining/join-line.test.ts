import { expect, test } from "vitest";
import { parseJoinLine } from "./join-line.ts";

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
  expect(parseJoinLine(line.replace("$", token))).toEqual({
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
  expect(() => parseJoinLine(line)).toThrow(why);
  expect(() => parseJoinLine(line)).not.toThrow(/zq7/i);
});
