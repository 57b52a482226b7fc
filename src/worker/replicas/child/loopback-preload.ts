// Keeps the servers of Node programs on loopback. `listen(PORT)` binds all addresses, where anybody could bypass the
// gateway (V12). Only `$PORT` is redirected, because no other machine has a use for it.
//
// The script is CommonJS, and is written for each replica, because a command may run any version of Node. It wraps
// `_listen2`, which Node keeps for wrappers: it gets the resolved address, and `listen` stays synchronous. The worker
// detects any listener that bypasses the script (../processes.ts).

import { writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Labels } from "../../../protocol/model.ts";

const script = (port: number) => `const { prototype } = require("net").Server;
const listen = prototype._listen2;
prototype._listen2 = function (address, port, family, backlog, fd, flags, ...more) {
  if (Number(port) === ${port} && (!address || /^[0.:]+$/.test(address))) {
    const isIpv6Only = (flags & 1) !== 0 && address !== "0.0.0.0";
    [address, family] = isIpv6Only ? ["::1", 6] : ["127.0.0.1", 4];
  }
  return listen.call(this, address, port, family, backlog, fd, flags, ...more);
};
`;

/** Returns the script's path, and the NODE_OPTIONS with which child processes load it. */
export function writeLoopbackPreload(
  folder: string,
  { PORT, NODE_OPTIONS = "" }: Partial<Labels>,
): { readonly file: string; readonly nodeOptions: string } {
  const file = join(folder, "loopback.cjs");
  writeFileSync(file, script(Number(PORT)));
  const nodeOptions = `--require "${file.replaceAll(/["\\]/g, "\\$&")}" ${NODE_OPTIONS}`.trim();
  return { file, nodeOptions };
}
