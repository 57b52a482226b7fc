// Finds out whether tests can use bubblewrap here.

import { spawnSync } from "node:child_process";
import { skipBecause } from "./skips.ts";

const probe = ["--dev-bind", "/", "/", "--unshare-pid", "--proc", "/proc", "true"];
export const maySandbox: boolean =
  spawnSync("bwrap", probe).status === 0 ||
  skipBecause("bubblewrap is missing, or may not create namespaces");
