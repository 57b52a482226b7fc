import { expect, test } from "vitest";
import { fakeIo, run } from "../fakes.fixture.ts";
import { wholeProgram } from "../program.ts";
import { Cli } from "./cli.ts";
import { withFlag } from "./database-flag.ts";

const url = "postgres://ana:hunter2@/shop?host=/nonexistent";

test.each([
  ["why --database 4f2a", "DATABASE_URL, which is not set"],
  ["worker get --database shop@web-1", "DATABASE_URL, which is not set"],
  ["master --database list", "DATABASE_URL, which is not set"],
  ["worker --database list", "DATABASE_URL, which is not set"],
  ["doctor --database", "DATABASE_URL, which is not set"],
  ["status --database ''", "is empty"],
  ["why --database mysql://ana:hunter2@db/shop 4f2a", "not a PostgreSQL URL"],
  [`status --database ${url} --url film`, "cannot be combined with --url"],
  [`status --database=${url} --data here`, "cannot be combined with --data"],
  [`status --databse=${url}`, "Unknown option"],
  [`why ${url} --database`, "is misplaced"],
  [`status --data ${url}`, "--data does not take a database URL"],
  [`job list --token-file=${url}`, "--token-file does not take a database URL"],
  [`status --url ${url}`, "instead of a master's address"],
  [`--database=${url} status`, "after the command"],
  [`restore my.backup --database=${url}`, "Did you mean --journal URL?"],
  [`up --database=${url}`, "Did you mean skein master --database?"],
  ["status --url mysql://ana:hunter2@db/shop", "not a valid master address"],
  ["worker --database", "createWorker({ database })"],
  ["gateway --database", "--role gateway"],
])("skein %s is a usage error without the password", async (line, text) => {
  const { code, stderr } = await run(line);
  expect(stderr).toContain(text);
  expect(stderr).not.toContain("hunter2");
  expect(code).toBe(2);
});

test("--database does not silently override SKEIN_URL", async () => {
  const { stderr } = await run("status --database", {
    env: { DATABASE_URL: url, SKEIN_URL: "film" },
  });
  expect(stderr).toContain("cannot be combined with SKEIN_URL");
});

test("a hint gets the flag once, in exactly the commands that connect with it", async () => {
  const cli = new Cli(fakeIo(), { noColor: true, ascii: false, debug: false });
  for (const noun of (await wholeProgram(cli)).commands) {
    for (const command of noun.commands.length > 0 ? noun.commands : [noun]) {
      const line = ["skein", ...new Set([noun.name(), command.name()])].join(" ");
      const shows = (flag: string) =>
        command.options.some((one) => one.long === flag && !one.hidden);
      const hint = withFlag(withFlag(line, "--database"), "--database");
      expect.soft(hint).toBe(shows("--url") && shows("--database") ? `${line} --database` : line);
    }
  }
});

test("the flag follows a batch number, which would otherwise read as its value", () => {
  const hint = "skein journal acknowledge 34 --database --dry-run";
  expect(withFlag("skein journal acknowledge 34 --dry-run", "--database")).toBe(hint);
  expect(withFlag(hint, "--database")).toBe(hint);
});
