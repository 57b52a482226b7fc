// The directory for what the CLI remembers about a user, outside any cluster's data.

import { homedir } from "node:os";
import { isAbsolute, join } from "node:path";
import type { Environment } from "../../sdk/locate.ts";

export function stateHome({ XDG_STATE_HOME: state = "", HOME }: Environment): string {
  // The XDG specification says to ignore a relative path.
  return isAbsolute(state) ? state : join(HOME || homedir(), ".local", "state");
}
