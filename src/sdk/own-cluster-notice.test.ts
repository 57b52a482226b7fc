import { expect, test } from "vitest";
import { folderWith } from "../files/folder.fixture.ts";
import { connect } from "./connect.ts";
import { noticeOwnCluster } from "./own-cluster-notice.ts";

function linesOf(asked: object, env: Record<string, string>, ...later: string[]): string[] {
  const lines: string[] = [];
  const isolated = { SKEIN_DATA: "/no/such/directory", ...env };
  const say = noticeOwnCluster(asked, isolated, (line) => void lines.push(line));
  for (const reason of later) say(reason);
  return lines;
}

test.each([
  [{}, { NODE_ENV: "production" }, "NODE_ENV is production"],
  [{}, { SKEIN_TOKEN: "secret" }, "SKEIN_TOKEN is set"],
  [{}, { SKEIN_URL: " " }, "SKEIN_URL is empty"],
  [{ url: "" }, {}, "The url option is empty"],
  [{ token: "secret" }, {}, "A token was passed"],
])("a temporary cluster says once what it is for %j and %j", (asked, env, reason) => {
  const lines = linesOf(asked, env, "A job has a delay");
  expect(lines).toEqual([expect.stringMatching(`^skein: ${reason}.*temporary cluster.*\n$`)]);
  expect(lines[0]).not.toContain("secret");
  expect(linesOf({ ...asked, temporary: true }, env, "A job has a delay")).toEqual([]);
});

test("on a laptop it is silent until work is planned for later", () => {
  expect(linesOf({}, { NODE_ENV: "test", SKEIN_TOKEN: "" })).toEqual([]);
  expect(linesOf({}, {}, "A job has a delay", "A schedule was set")).toHaveLength(1);
});

test("it names the cluster of `skein up`, which the CLI would have used", async () => {
  const at = await folderWith({ "masters/m1/address": "http://127.0.0.1:7420\n" });
  const env = { SKEIN_DATA: at() };
  expect(linesOf({}, env)[0]).toMatch(/running at http:\/\/127.0.0.1:7420\..*Set SKEIN_URL/);
  expect(linesOf({ temporary: true }, env)).toEqual([]);
  expect(linesOf({ dataDir: "kept" }, env)).toEqual([]);
});

test("a cluster in a directory is not called temporary, and may have work for later", () => {
  const asked = { dataDir: "kept" };
  expect(linesOf(asked, { SKEIN_URL: "" })[0]).toContain("started a cluster in kept");
  expect(linesOf(asked, {}, "A job has a delay")).toEqual([]);
});

test("a program can forbid it", async () => {
  await expect(connect({ url: "", temporary: false })).rejects.toThrow("has no address");
});
