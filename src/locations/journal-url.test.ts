import { resolve } from "node:path";
import { expect, test } from "vitest";
import { shownUrl, unreadableFiles, withAbsolutePaths } from "./journal-url.ts";

test.each(["", "ana:secret@", "ana:se@c/r?et@"])("a shown URL omits the login %j", (login) => {
  expect(shownUrl(`etcds://${login}a:2379/skein?key=c.key`)).toBe("etcds://a:2379/skein");
});

test("the files of a URL get absolute paths, whatever characters they have", () => {
  const url = withAbsolutePaths("etcds://a:2379/skein?ca=a%26b%20c.pem&key=/absent/c.key");
  expect(unreadableFiles(url)).toEqual([resolve("a&b c.pem"), "/absent/c.key"]);
  expect(withAbsolutePaths(url)).toBe(url);
});
