// The thread's side, against a scripted master and an application that answers only when the test says so.

import type { Duplex } from "node:stream";
import { expect, onTestFinished, test, vi } from "vitest";
import { HandClock } from "../../lib/hand-clock.fixture.ts";
import { SkeinError, toProblem } from "../../protocol/errors.ts";
import { limits } from "../../protocol/limits.ts";
import { protocolVersion } from "../../protocol/messages.ts";
import type { ManifestTask } from "../../protocol/model/apps.ts";
import { jobOf, rangeOf, startOf } from "../agent/agent.fixture.ts";
import { Agent } from "../agent/agent.ts";
import { MemoryLogs } from "../logs/memory-logs.ts";
import { FakeMaster } from "../sessions/master.fixture.ts";
import { encodeSlotFrame } from "../slots/common/frames.ts";
import { RowBuffer } from "../slots/common/rows.ts";
import { HostedLife } from "./hosted-life.ts";
import type { ClusterSource, FromThread } from "./thread-wire.ts";

const manifest = { app: "shop", version: "1", tasks: [{ name: "noop" } as ManifestTask] };

async function begin(protocol = protocolVersion, source: ClusterSource = "url") {
  const master = await FakeMaster.start();
  master.greet = () => [master.welcome({ protocol }), { kind: "lead", term: 1 }];
  master.answer = (messages, socket) => {
    if (messages.some(({ kind }) => kind === "register"))
      master.send(socket, { kind: "verdict", term: 1, kill: [], recorded: 0 });
  };
  const clock = new HandClock();
  const posted: FromThread[] = [];
  const start = {
    id: "shop@test",
    version: "0.0.0",
    labels: {},
    access: { masters: [master.url], token: "secret" },
    source,
    offer: { manifest, permits: { queues: {}, tasks: {} } },
    rows: new RowBuffer().shared,
  };
  const life = new HostedLife(start, { address: "", clock, post: (one) => posted.push(one) });
  const until = (kind: FromThread["kind"]) =>
    master.until(() => posted.some((one) => one.kind === kind));
  onTestFinished(async () => {
    life.receive({ kind: "leave", graceMs: 0 });
    clock.pass(60_000);
    await until("exit");
    await master[Symbol.asyncDispose]();
  });
  const order = () => {
    const job = { ...jobOf(1), code: { kind: "app", app: "shop" } } as const;
    master.send(master.sockets.at(-1) as never, startOf(1, [job], rangeOf(1, 0, 1)));
    return until("give");
  };
  return { master, clock, posted, life, until, order };
}

test("a blocked application is unhealthy, disconnects after five minutes, and returns when it responds", async () => {
  const { master, clock, life, until, order } = await begin();
  await until("accepted");
  await order();
  clock.pass(2 * limits.blockedMs);
  await master.until(() => master.ofKind("progress").some(({ load }) => load.ailing !== undefined));
  clock.pass(limits.hostedBlockMs);
  await master.until(() => master.sockets[0]?.readyState === master.sockets[0]?.CLOSED);
  expect(master.sockets).toHaveLength(1);
  life.receive({ kind: "frame", bytes: encodeSlotFrame([{ kind: "pong" }]) });
  await master.until(() => master.ofKind("register").length === 2);
  expect(master.ofKind("register")[1]?.held).toEqual([{ job: 1, first: 0, count: 1, attempt: 1 }]);
});

test("a stall is one problem, however often the leader repeats it", async () => {
  const { master, posted, until, order } = await begin();
  await until("accepted");
  for (const id of ["first", "first", "second", "first"])
    master.send(master.sockets.at(-1) as never, { kind: "warning", message: `${id} stall`, id });
  await order();
  expect(posted.filter(({ kind }) => kind === "problem")).toEqual([
    { kind: "problem", type: "warning", message: "First stall." },
    { kind: "problem", type: "warning", message: "Second stall." },
  ]);
});

test("time at a breakpoint is not a block", async () => {
  const { clock, life, posted, until, order } = await begin();
  await until("accepted");
  await order();
  life.receive({ kind: "frame", bytes: encodeSlotFrame([{ kind: "inspector", isOpen: true }]) });
  clock.pass(2 * limits.hostedBlockMs);
  expect(posted.filter(({ kind }) => kind === "problem")).toEqual([]);
  life.receive({ kind: "frame", bytes: encodeSlotFrame([{ kind: "inspector", isOpen: false }]) });
});

test("a leader that never records the last outcomes delays the exit by at most 5 s after the grace", async () => {
  const { clock, life, posted, until, order } = await begin();
  await until("accepted");
  await order();
  life.receive({ kind: "leave", graceMs: 600_000 });
  clock.pass(605_000);
  await until("exit");
  expect(posted).toContainEqual(expect.objectContaining({ kind: "giveUp" }));
});

test.each([
  { graceMs: 600_000, drainMs: 0, pushMs: 4_500 },
  { graceMs: 0, drainMs: 1_500, pushMs: 3_000 },
])(
  "after $drainMs ms of a close with a grace of $graceMs ms, the last values get $pushMs ms",
  async ({ graceMs, drainMs, pushMs }) => {
    using flush = vi.spyOn(MemoryLogs.prototype, "flush");
    using leave = vi.spyOn(Agent.prototype, "leave").mockReturnValue();
    const { clock, life, until } = await begin();
    await until("accepted");
    life.receive({ kind: "leave", graceMs });
    clock.pass(drainMs);
    (leave.mock.contexts[0] as Agent).end();
    await until("exit");
    expect(flush.mock.calls).toEqual([[expect.anything(), pushMs]]);
  },
);

test("a close during an outage says that the unrecorded step may run again, and promises no wait", async () => {
  const { clock, life, posted, until, order } = await begin();
  await until("accepted");
  await order();
  const question = { kind: "wait", stall: { forMs: 0, isInStep: true, why: "no leader" } };
  const bytes = encodeSlotFrame([{ kind: "question", id: 0, seq: 1, question }]);
  life.receive({ kind: "frame", bytes });
  await new Promise(setImmediate);
  life.receive({ kind: "leave", graceMs: 100 });
  clock.pass(5_100);
  await until("exit");
  const said = posted.flatMap((one) => (one.kind === "problem" ? one.message : [])).join();
  expect(said).toContain("that step may run again with the same key");
  expect(said).not.toContain("Not stopping");
});

test("a master with an older protocol gets no registration", async () => {
  const { master, posted, until } = await begin(protocolVersion - 1);
  await until("exit");
  expect(posted.at(-1)).toMatchObject({
    exit: { kind: "refused", refusal: { code: "protocol_version" } },
  });
  expect(master.ofKind("register")).toEqual([]);
});

/** Answers every upgrade with an error of Skein. */
function decline({ server, sockets }: FakeMaster, error: SkeinError) {
  const body = JSON.stringify(toProblem(error));
  const head = `HTTP/1.1 ${error.kind.status} No\r\ncontent-length: ${body.length}\r\n\r\n`;
  const onUpgrade = vi.fn((_request, socket: Duplex) => void socket.end(head + body));
  server.removeAllListeners("upgrade").on("upgrade", onUpgrade);
  for (const socket of sockets) socket.terminate();
  return onUpgrade;
}

test("with a database, a standby's refusal is retried without a look-up", async () => {
  const { master, posted, until } = await begin(protocolVersion, "database");
  await until("accepted");
  const upgrades = decline(master, new SkeinError("not_leading", "This is a standby."));
  await master.until(() => upgrades.mock.calls.length > 1);
  expect(posted.map(({ kind }) => kind)).not.toContain("locate");
});

test("with a database, a worker leaves another cluster's address, and takes its attempts along", async () => {
  const { master, life, until, order } = await begin(protocolVersion, "database");
  await until("accepted");
  await order();
  await using next = await FakeMaster.start();
  next.greet = () => [next.welcome({ protocol: protocolVersion }), { kind: "lead", term: 2 }];
  decline(master, new SkeinError("unauthorized", "This token is unknown."));
  await until("locate");
  life.receive({ kind: "located", access: { masters: [next.url], token: "other" } });
  await next.until(() => next.ofKind("register").length > 0);
  expect(next.authorizations).toEqual(["Bearer other"]);
  expect(next.ofKind("register")[0]?.held).toEqual([{ job: 1, first: 0, count: 1, attempt: 1 }]);
});

test("a warning of the leader reaches the application as a problem", async () => {
  const { master, posted, until } = await begin();
  await until("accepted");
  master.send(master.sockets[0] as never, { kind: "warning", message: "jobs are stranded" });
  await until("problem");
  expect(posted).toContainEqual({
    kind: "problem",
    type: "warning",
    message: "Jobs are stranded.",
  });
});
