import { chmodSync, chownSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { spawnSync } from "node:child_process";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { expect, test } from "vitest";
import { foreignFiles } from "./foreign-files.ts";
import { runnableFile } from "../thread.ts";

const nobody = 65_534;

test("what belongs to this user, or is not there, is never foreign", () => {
  const dir = mkdtempSync(join(tmpdir(), "skein-foreign-"));
  writeFileSync(join(dir, "read-only"), "", { mode: 0o400 });
  expect(foreignFiles(dir, ["", "read-only", "missing", "missing/"])).toBeUndefined();
  rmSync(dir, { recursive: true });
});

test.skipIf(process.getuid?.() !== 0)(
  "files that root left are named, with the command that gives them back [only root can make them]",
  () => {
    const dir = mkdtempSync(join(tmpdir(), "skein-foreign-"));
    chownSync(dir, nobody, nobody);
    mkdirSync(join(dir, "logs", "deep"), { recursive: true });
    writeFileSync(join(dir, "logs", "deep", "a.db"), "");
    for (const name of ["logs", "logs/deep"]) chmodSync(join(dir, name), 0o777);
    mkdirSync(join(dir, "closed", "deep"), { recursive: true, mode: 0o700 });
    const module = pathToFileURL(runnableFile(new URL("./foreign-files.ts", import.meta.url)));
    const code = `
      import { foreignFiles } from ${JSON.stringify(module.href)};
      process.setgid(${nobody});
      process.setuid(${nobody});
      console.log(JSON.stringify(foreignFiles(${JSON.stringify(dir)}, ["logs/", "closed", "closed/deep/"])));
    `;
    const args = ["--input-type=module", "-e", code];
    const { stdout } = spawnSync(process.execPath, args, { encoding: "utf8" });
    expect(JSON.parse(stdout)).toEqual({
      names: `${join(dir, "closed")}, ${join(dir, "logs", "deep", "a.db")}`,
      todo: `sudo chown -R nobody ${dir}`,
    });
    rmSync(dir, { recursive: true });
  },
);
