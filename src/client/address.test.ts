import { expect, test } from "vitest";
import { shortAddress, urlOfAddress } from "./address.ts";

test.each([
  ["10.0.0.5", "https://10.0.0.5:7420"],
  ["Atlas/", "https://atlas:7420"],
  ["atlas:7422", "https://atlas:7422"],
  ["atlas:443", "https://atlas"],
  ["fd00::5", "https://[fd00::5]:7420"],
  ["[fd00::5]", "https://[fd00::5]:7420"],
  ["[fd00::5]:7422", "https://[fd00::5]:7422"],
  ["http://127.0.0.1:7420/", "http://127.0.0.1:7420"],
])("the address %s means %s, and so does its short form", (address, url) => {
  expect(urlOfAddress(address)).toBe(url);
  expect(urlOfAddress(shortAddress(url))).toBe(url);
});

test.each([
  "",
  "atlas:port",
  "atlas:99999",
  "ftp://atlas",
  "a b",
  "atlas/skein",
  "https://atlas/skein",
])("%j is refused", (address) => {
  expect(() => urlOfAddress(address)).toThrow("not a valid master address");
});
