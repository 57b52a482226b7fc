// Finds out whether tests can use bubblewrap here.

import { spawnSync } from "node:child_process";

const probe = ["--dev-bind", "/", "/", "--unshare-pid", "--proc", "/proc", "true"];
export const maySandbox: boolean =
  process.env["SKEIN_TEST_NO_SKIPS"] === "1" || spawnSync("bwrap", probe).status === 0;
