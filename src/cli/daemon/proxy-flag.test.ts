import { expect, test } from "vitest";
import { proxyPortOf } from "./proxy-flag.ts";

test("--proxy-port overrides its variable, and an empty variable counts as none", () => {
  expect(proxyPortOf({}, { SKEIN_PROXY_PORT: "7430" })).toBe(7430);
  expect(proxyPortOf({ proxyPort: 80 }, { SKEIN_PROXY_PORT: "junk" })).toBe(80);
  expect(proxyPortOf({}, { SKEIN_PROXY_PORT: "" })).toBeUndefined();
});

test.for([
  ["70000", "from 1 to 65535"],
  ["tcp://192.0.2.7:80", "enableServiceLinks"],
] as const)("SKEIN_PROXY_PORT=%s gets its remedy", ([text, remedy]) => {
  expect(() => proxyPortOf({}, { SKEIN_PROXY_PORT: text })).toThrow(
    expect.objectContaining({ hint: expect.stringContaining(remedy) }),
  );
});
