// The entry point of a replica's slot. It gets one order over fd 3, and then runs a command or a module until
// it is stopped. To keep startup fast, it loads only the code that the order needs.
//
// Argument: the watchdog thread's file (../slots/slot-thread.ts).
//
// Do not move this file. A running worker still starts replicas from this path after the package is upgraded
// under it.

import { readSecrets, reportSecrets } from "../secrets/process-secrets.ts";
import { cookieName, markProcess } from "../slots/common/process-tree.ts";
import { ReplicaHost } from "./child/replica-host.ts";
import type { ReplicaOrder } from "./wire.ts";

const host = new ReplicaHost(
  (order) => void serve(order),
  () => void prepare(),
);
markProcess(process.env[cookieName] ?? "0");

async function prepare(): Promise<void> {
  host.startWatchdog(process.argv[2] ?? "");
  await Promise.all([
    import("./child/serve-module.ts"),
    import("./child/fetch-handler.ts"),
    import("./child/function-calls.ts"),
    import("../slots/child/slot-files.ts"),
    import("../slots/child/slot-skein.ts"),
  ]);
}

async function serve(order: ReplicaOrder): Promise<void> {
  const { code } = order;
  reportSecrets((message) => host.send(message));
  readSecrets({ ...(code.kind === "command" && code.env), ...order.env });
  if (code.kind === "command") {
    const { serveCommand } = await import("./child/serve-command.ts");
    return serveCommand(host, order, code);
  }
  // The module may block this thread indefinitely, so a watchdog thread kills the process if the worker dies (W7).
  host.startWatchdog(process.argv[2] ?? "");
  const { serveModule } = await import("./child/serve-module.ts");
  return serveModule(host, order, code.file);
}
