/**
 * Runs many workers in one process: `crowd.ts URL COUNT SEED`, with the token in $SKEIN_TOKEN. Each has a
 * real session and agent, and a fake slot. They have no child processes, disk spools, logs or exit port.
 */
import { randomBytes } from "node:crypto";
import { systemClock } from "../../src/lib/clock.ts";
import { silentLog } from "../../src/lib/log.ts";
import { Dialer } from "../../src/lib/tls/dialer.ts";
import { protocolVersion } from "../../src/protocol/messages.ts";
import type { WorkerInfo } from "../../src/protocol/model/workers.ts";
import { Agent } from "../../src/worker/agent/agent.ts";
import type { ResultKeeper } from "../../src/worker/payloads/results.ts";
import { MasterConnections } from "../../src/worker/sessions/sessions.ts";
import { fakeExecutor } from "./fake-slot.ts";

const [url = "", count = "1", seed = "1"] = process.argv.slice(2);
const token = process.env["SKEIN_TOKEN"];
const executor = fakeExecutor(Number(seed));
const version = "0.1.0";
/** Staggers the workers, so that they do not all connect at once. */
const dialEveryMs = 2;

for (let n = 1; n <= Number(count); n++) {
  setTimeout(() => join(`w${n}`, n % 4 === 0 ? "gpu" : "cpu"), n * dialEveryMs);
}

function join(id: string, pool: string): void {
  const incarnation = randomBytes(8).toString("hex");
  const identity = {
    id,
    incarnation,
    version,
    journalId: null,
    seen: () => ({ position: null, term: 0 }),
  };
  const info: WorkerInfo = {
    id,
    incarnation,
    version,
    protocol: protocolVersion,
    hostname: `host-${id}`,
    pid: process.pid,
    node: process.version,
    platform: "linux-x64",
    address: "",
    amounts: { cpu: 2_000, memory: 8_192_000 },
    labels: { zone: `z${id.length}`, disk: "ssd" },
    pool,
    namespace: "default",
    by: "worker",
  };
  const sessions: MasterConnections = new MasterConnections({
    dialer: new Dialer(),
    masters: [url],
    token,
    identity,
    clock: systemClock,
    log: silentLog,
    onMessages: (session, messages) => agent.receive(session, messages),
    onClosed: (session) => agent.closed(session),
    onRefused: ({ message }) => {
      throw new Error(message);
    },
    onOlderCopy: (message) => {
      throw new Error(message);
    },
  });
  const agent = new Agent(
    { info, slotsMax: 2, predecessor: [] },
    {
      clock: systemClock,
      executor,
      spool: { problem: undefined, append: () => {}, recorded: () => {} },
      results: inlineOnly,
      resolveInput: (_job, input, done) => {
        done({ kind: "input", input });
        return () => {};
      },
      log: silentLog,
      send: (session, messages) => sessions.send(session, messages),
      close: (session, reason) => sessions.close(session, reason),
      defer: (fire) => void setImmediate(fire),
      machine: () => ({ memoryFreeMiB: 4_096, diskFreeBytes: 10 ** 11 }),
      position: () => null,
      onExit: () => sessions.stop("left"),
    },
  );
  sessions.start();
}

/** These workers produce only inline results. */
const inlineOnly: ResultKeeper = {
  bytes: 0,
  begin: () => {},
  end: () => {},
  areDelivered: (hashes) => hashes.length === 0,
  bring: () => {},
  forget: () => {},
};

process.on("SIGTERM", () => process.exit());
