// Loads the module of a replica. What it exports decides how it is called:
//
//   `fetch`, alone or in its default export   it answers HTTP on the slot's socket (fetch-handler.ts)
//   tasks                                     they are functions on the same socket (function-calls.ts)
//   neither                                   it is a server, and listens on $PORT itself

import { createRequire } from "node:module";
import { endReasons } from "../../../protocol/model.ts";
import { slotFolder } from "../../slots/child/own-folder.ts";
import { loadModule, offerConnect, tasksAmong } from "../../slots/child/slot-module.ts";
import { ModuleProblem } from "../../slots/child/slot-scope.ts";
import { makeBlocking } from "../../slots/child/slot-print.ts";
import { readSecrets } from "../../secrets/process-secrets.ts";
import { cookieName } from "../../slots/common/process-tree.ts";
import { toTaskError } from "../../outcomes/task-errors.ts";
import type { ReplicaOrder } from "../wire.ts";
import type { ReplicaAccess } from "./call-context.ts";
import type { Fetch } from "./fetch-handler.ts";
import { writeLoopbackPreload } from "./loopback-preload.ts";
import type { ReplicaHost } from "./replica-host.ts";

const idle = "its module exited. It must export `fetch` or a task, or else keep listening on $PORT";

export async function serveModule(
  host: ReplicaHost,
  order: ReplicaOrder,
  file: string,
): Promise<void> {
  Object.assign(process.env, order.env, { [cookieName]: process.env[cookieName] });
  const preload = writeLoopbackPreload(slotFolder, process.env);
  process.env["NODE_OPTIONS"] = preload.nodeOptions;
  createRequire(preload.file)(preload.file);
  // Otherwise output would pile up in memory, and an exit would lose the last of it.
  for (const stream of [process.stdout, process.stderr]) makeBlocking(stream);
  process.on("uncaughtException", (error, origin) => {
    const what =
      origin === "unhandledRejection" ? "an unhandled rejection" : "an uncaught exception";
    fail(host, endReasons.error, `${what}: `, error);
  });
  host.onStop = () => stop(host, Promise.resolve());
  let opening: Promise<ReplicaAccess> | undefined;
  const access = () => (opening ??= openAccess(host, order));
  offerConnect(async () => (await access()).skein);
  host.send({ kind: "step", step: "load" });
  try {
    const exported = await loadModule(file);
    readSecrets();
    const fetch = fetchOf(exported);
    const tasks = tasksAmong(exported).filter((task) => task.run !== undefined);
    if (!fetch && tasks.length === 0) {
      host.onceIdle(() => host.fail(endReasons.exit, { message: idle }));
      return host.send({ kind: "running", onSocket: false, functions: [] });
    }
    host.send({ kind: "step", step: "setup" });
    const { ModuleServer } = await import("./module-server.ts");
    const calls =
      tasks.length === 0
        ? undefined
        : await (
            await import("./function-calls.ts")
          ).FunctionCalls.setUp(await access(), order, tasks);
    const http = fetch && (await import("./fetch-handler.ts")).fetchHandler(fetch);
    const server = new ModuleServer(order.serves, { http, calls: calls?.handle });
    await server.listen(order.socket);
    host.onStop = () =>
      stop(
        host,
        server.finish().then(() => calls?.stop()),
      );
    host.send({ kind: "running", onSocket: true, functions: calls?.functions ?? [] });
  } catch (error) {
    if (!(error instanceof ModuleProblem))
      return fail(host, endReasons.error, "its setup failed: ", error);
    const reason = error.insideTask ? endReasons.insideTask : endReasons.load;
    fail(host, reason, "its module could not be loaded: ", error.cause ?? error);
  }
}

async function openAccess(host: ReplicaHost, { serves }: ReplicaOrder): Promise<ReplicaAccess> {
  const [files, { SlotSkein }, { processScope }] = await Promise.all([
    host.files(),
    import("../../slots/child/slot-skein.ts"),
    import("../../slots/child/process-scope.ts"),
  ]);
  const { skein } = new SlotSkein({
    scope: processScope,
    name: serves.service,
    traceparent: undefined,
    files,
    isReplica: true,
  });
  return { files, skein };
}

/** A CommonJS bundle has its exports under `default`, so its own default export lies one step deeper. */
function fetchOf(exported: Record<string, unknown>): Fetch | undefined {
  let holder: unknown = exported;
  for (let depth = 0; depth < 3 && holder; depth++) {
    const { fetch, default: inner } = holder as { fetch?: unknown; default?: unknown };
    if (typeof fetch === "function") return fetch.bind(holder) as Fetch;
    holder = inner;
  }
  return undefined;
}

/** A module with a handler for SIGTERM gets the time to close what it has opened. */
function stop(host: ReplicaHost, finished: Promise<unknown>): void {
  const hasHandlers = host.signalModule();
  void finished.then(() => (hasHandlers ? host.onceIdle(() => host.exit()) : host.exit()));
}

function fail(
  host: ReplicaHost,
  reason: Parameters<ReplicaHost["fail"]>[0],
  what: string,
  thrown: unknown,
): void {
  const error = toTaskError(thrown);
  process.stderr.write(`${error.stack ?? error.message}\n`);
  host.fail(reason, { ...error, message: what + error.message });
}
