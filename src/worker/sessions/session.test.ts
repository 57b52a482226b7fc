import { once } from "node:events";
import type { AddressInfo } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import { createServer } from "node:tls";
import { encode } from "@msgpack/msgpack";
import { expect, onTestFinished, test } from "vitest";
import { type Clock, systemClock } from "../../lib/clock.ts";
import { HandClock } from "../../lib/hand-clock.fixture.ts";
import { silentLog } from "../../lib/log.ts";
import { certificateFor, newKey } from "../../lib/tls/certificate.ts";
import { Dialer } from "../../lib/tls/dialer.ts";
import { newToken, parseToken } from "../../protocol/access/token.ts";
import type { MasterMessage, MasterWelcome, WorkerReport } from "../../protocol/messages.ts";
import { FakeMaster } from "./master.fixture.ts";
import type { SessionRefusal, WorkerIdentity } from "./session.ts";
import { MasterConnections } from "./sessions.ts";

class Side implements Disposable {
  readonly messages: MasterMessage[] = [];
  readonly closed: number[] = [];
  readonly refusals: SessionRefusal[] = [];
  readonly identity: WorkerIdentity;
  readonly sessions: MasterConnections;
  readonly warnings: string[] = [];
  last = 0;
  #quietLines = 0;

  constructor(
    masters: readonly string[],
    journalId: string | null = null,
    clock: Clock = systemClock,
    token = "secret",
    hasApp = false,
    isLocal = false,
  ) {
    const seen = () => ({ position: null, term: 0 });
    this.identity = { id: "w", incarnation: "00000000000000aa", version: "0.0.0", journalId, seen };
    this.sessions = new MasterConnections({
      dialer: new Dialer({ pin: parseToken(token)?.pin }),
      masters,
      token,
      identity: this.identity,
      hasApp,
      locate: isLocal ? async () => ({ masters, token }) : undefined,
      clock,
      log: {
        ...silentLog,
        debug: () => void this.#quietLines++,
        warn: (text, fields) => void this.warnings.push(`${text} ${JSON.stringify(fields)}`),
      },
      onMessages: (session, messages) => {
        this.last = session;
        this.messages.push(...messages);
      },
      onClosed: (session) => void this.closed.push(session),
      onRefused: (refusal) => void this.refusals.push(refusal),
      onOlderCopy: () => false,
    });
    this.sessions.start();
  }

  /** Lets time pass until this many dials have been refused. Each refusal logs one line. */
  async redial(clock: HandClock, times: number): Promise<void> {
    for (let dial = 1; dial <= times; dial++) {
      if (dial > 1) clock.pass(5_000);
      await expect.poll(() => this.warnings.length + this.#quietLines).toBe(dial);
    }
  }

  [Symbol.dispose](): void {
    this.sessions.stop("the test is over");
  }
}

test("a worker says hello with its token, is welcomed and hears what follows", async () => {
  await using master = await FakeMaster.start();
  master.greet = () => [master.welcome(), { kind: "lead", term: 7 }];
  using side = new Side([master.url]);
  await master.until(() => side.messages.length > 0);
  expect(side.messages).toEqual([{ kind: "lead", term: 7 }]);
  expect(master.authorizations).toEqual(["Bearer secret"]);
  expect(master.received[0]).toMatchObject({ kind: "hello", id: "w", journalId: null });
  expect(side.identity.journalId).toBe("journal-1");
});

test("an order stays fresh only if it acknowledges a recent frame", async () => {
  await using master = await FakeMaster.start();
  master.greet = () => [master.welcome(), { kind: "lead", term: 1 }];
  let wall = 1_000;
  using side = new Side([master.url], null, { ...systemClock, wall: () => wall });
  await master.until(() => side.messages.length > 0);
  const kind = JSON.stringify({
    task: "mail",
    code: { kind: "app", app: "shop" },
    needs: { amounts: {}, required: {}, preferred: {} },
    timeouts: { queuedMs: 0, runMs: 0, silenceMs: 0 },
    killGraceMs: 0,
    queue: "default",
    featureLevel: 11,
    attemptsMax: 1,
    finalErrors: [],
  });
  const records = [[0, 1, "a".repeat(16), "{}", 0, 1, 1, 7, Buffer.from("1\n"), null, 0, ""]];
  const freshAfter = async (ack: number, isFresh = true) => {
    const n = side.messages.length + 1;
    const run = { kind: "run", term: 1, kinds: [kind], records, isFresh };
    master.sockets[0]?.send(encode([n, ack, [run]]));
    await master.until(() => side.messages.length === n);
    const order = side.messages.at(-1);
    return order?.kind === "start" && order.jobs[0]?.fresh;
  };
  expect(await freshAfter(1)).toEqual({ fence: 7, wall });
  expect(await freshAfter(1, false)).toBeUndefined();
  // A process that thaws may send a frame before it reads the orders that have waited.
  wall += 20_000;
  side.sessions.send(side.last, [{ kind: "leaving", deadlineMs: 1 }]);
  await master.until(() => master.ofKind("leaving").length > 0);
  expect(await freshAfter(1)).toBeUndefined();
  expect(await freshAfter(master.frames.length)).toEqual({ fence: 7, wall });
});

test("frames are numbered without gaps and name the last one received", async () => {
  await using master = await FakeMaster.start();
  master.greet = () => [master.welcome(), { kind: "lead", term: 1 }];
  using side = new Side([master.url]);
  await master.until(() => side.messages.length > 0);
  side.sessions.send(side.last, [{ kind: "goodbye", reason: "a" }]);
  await master.until(() => master.ofKind("goodbye").length === 1);
  expect(master.frames.slice(0, 2).map(([n, ack]) => [n, ack])).toEqual([
    [1, 0],
    [2, 1],
  ]);
});

test("an idle session pings", async () => {
  await using master = await FakeMaster.start();
  using _side = new Side([master.url]);
  await master.until(() => master.frames.some(([, , messages]) => messages.length === 0));
});

test("much is split into frames that a master takes, in order", async () => {
  await using master = await FakeMaster.start();
  master.greet = () => [master.welcome(), { kind: "lead", term: 1 }];
  using side = new Side([master.url]);
  await master.until(() => side.messages.length > 0);
  const bytes = new Uint8Array(500_000);
  const reports = Array.from({ length: 30 }, (_, i): WorkerReport => {
    return { kind: "report", n: i + 1, blocks: [{ job: 1, bytes }], returned: [] };
  });
  side.sessions.send(side.last, reports);
  await master.until(() => master.ofKind("report").length === 30);
  expect(master.ofKind("report").map(({ n }) => n)).toEqual(reports.map(({ n }) => n));
  expect(master.frames.length).toBeGreaterThan(5);
});

test("a lost connection is dialled again and gets a new number", async () => {
  await using master = await FakeMaster.start();
  master.greet = () => [master.welcome(), { kind: "lead", term: 1 }];
  using side = new Side([master.url]);
  await master.until(() => side.messages.length === 1);
  const first = side.last;
  master.sockets[0]?.terminate();
  await master.until(() => side.messages.length === 2);
  expect(side.closed).toEqual([first]);
  expect(side.last).toBeGreaterThan(first);
});

test.for([
  ["a disposable master that stops", 0, { disposable: true }, 1001, 0],
  ["a disposable master that fails", 1, { disposable: true }, 1011, 1_100],
  ["a router, after a while,", 0, { masters: [] }, 1011, 1_100],
  ["a router, immediately,", 1, { masters: [] }, 1011, 0],
] as const)(
  "a session that is ended by %s causes %i warnings",
  async ([, warnings, welcome, code, ms]) => {
    await using master = await FakeMaster.start();
    master.greet = () => [master.welcome(welcome), { kind: "lead", term: 1 }];
    const clock = new HandClock();
    using side = new Side([master.url], null, clock);
    await master.until(() => side.messages.length === 1);
    clock.pass(ms);
    master.sockets[0]?.close(code);
    await master.until(() => side.closed.length === 1);
    expect(side.warnings).toHaveLength(warnings);
  },
);

test("the orderly stop of a local master causes no warning, but its crash does", async () => {
  await using master = await FakeMaster.start();
  master.greet = () => [master.welcome(), { kind: "lead", term: 1 }];
  using side = new Side([master.url], null, systemClock, "secret", false, true);
  await master.until(() => side.messages.length === 1);
  master.sockets.at(-1)?.close(1001);
  await master.until(() => side.messages.length === 2);
  expect(side.warnings).toEqual([]);
  master.sockets.at(-1)?.terminate();
  await master.until(() => side.messages.length === 3);
  expect(side.warnings).toEqual([expect.stringContaining("ended unexpectedly")]);
});

test("the loss of one master ends the backoff from another, which is dialled only once", async () => {
  await using leader = await FakeMaster.start();
  await using standby = await FakeMaster.start();
  const clock = new HandClock();
  using side = new Side([leader.url, standby.url], null, clock);
  const open = () => side.sessions.openUrls(undefined);
  await leader.until(() => open().length === 2);
  clock.pass(1_100);
  standby.sockets[0]?.terminate();
  await standby.until(() => side.closed.length === 1);
  leader.sockets[0]?.terminate();
  // The clock stands still, so no backoff runs out.
  await standby.until(() => open().includes(standby.url));
  clock.pass(200);
  await leader.until(() => open().length === 2);
  expect(standby.sockets).toHaveLength(2);
});

/** A session whose master has been silent for long enough that a second one awaits its welcome. */
async function silenced(master: FakeMaster, welcome: Partial<MasterWelcome> = {}) {
  master.greet = () => [master.welcome(welcome), { kind: "lead", term: 1 }];
  const clock = new HandClock();
  const side = new Side([master.url], null, clock);
  onTestFinished(() => side[Symbol.dispose]());
  await master.until(() => side.messages.length === 1);
  master.greet = undefined;
  clock.pass(3_250);
  await master.until(() => master.ofKind("hello").length === 2);
  const [old, next] = master.sockets;
  if (!old || !next) throw new Error("no socket");
  return { side, clock, old, next };
}

test("a silent session stays until its replacement is welcomed, which may take 20 s", async () => {
  await using master = await FakeMaster.start();
  const { side, clock, old, next } = await silenced(master);
  clock.pass(19_500);
  await master.until(() => master.ofKind("hello").length === 3);
  expect([side.closed, side.sessions.isCutOff]).toEqual([[], true]);
  master.send(next, master.welcome(), { kind: "lead", term: 1 });
  await once(old, "close");
  expect([side.closed, side.last, side.sessions.isCutOff]).toEqual([[1], 2, false]);
  expect(master.sockets).toHaveLength(3);
});

test("if the network swallows the replacement, another dial comes before the worker is lost", async () => {
  await using master = await FakeMaster.start();
  const { side, clock } = await silenced(master);
  master.greet = () => [master.welcome(), { kind: "lead", term: 1 }];
  clock.pass(8_500);
  await expect.poll(() => side.last, { timeout: 4_000 }).toBe(3);
  expect(side.closed).toEqual([1]);
});

test("a silent session sends nothing until it recovers, and its replacement is then dropped", async () => {
  await using master = await FakeMaster.start();
  const { side, old, next } = await silenced(master);
  side.sessions.send(1, [{ kind: "goodbye", reason: "a" }]);
  await master.until(() => side.sessions.bufferedBytes(1) > 0);
  expect([master.ofKind("goodbye"), side.sessions.openUrls(1)]).toEqual([[], []]);
  master.send(old);
  await Promise.all([once(next, "close"), master.until(() => master.ofKind("goodbye").length > 0)]);
  expect([side.closed, side.sessions.openUrls(1)]).toEqual([[], [master.url]]);
});

test.for([
  ["are obeyed once the master acknowledges a new frame", true],
  ["are dropped if the master has closed the session", false],
] as const)("orders that arrive after a long silence %s", async ([, isAlive]) => {
  await using master = await FakeMaster.start();
  const { side, clock, old, next } = await silenced(master);
  clock.pass(15_000);
  master.send(old, { kind: "lead", term: 2 });
  await once(next, "close");
  expect(side.messages).toHaveLength(1);
  const sent = () => master.frames.at(-1)?.[0] ?? 0;
  await master.until(() => master.frames.at(-1)?.[1] === 1 && sent() > 15);
  if (isAlive) old.send(encode([3, sent(), []]));
  old.close();
  await master.until(() => side.closed.length > 0);
  expect(side.messages).toHaveLength(isAlive ? 2 : 1);
});

test("behind a router, a silent dial stays open while another may reach the next leader", async () => {
  await using master = await FakeMaster.start();
  const { side, clock, next } = await silenced(master, { masters: [] });
  master.greet = () => [master.welcome({ masters: [] }), { kind: "lead", term: 2 }];
  clock.pass(4_000);
  await once(next, "close");
  expect(side.messages.at(-1)).toEqual({ kind: "lead", term: 2 });
  expect(master.sockets).toHaveLength(3);
});

test.each([
  ["text", "hello"],
  ["no MessagePack", Uint8Array.of(0xc1, 1, 2)],
  ["a malformed message", undefined],
])("garbage (%s) ends the connection, and a new one works", async (_name, garbage) => {
  await using master = await FakeMaster.start();
  using side = new Side([master.url]);
  await master.until(() => master.sockets.length === 1);
  const socket = master.sockets[0];
  if (!socket) throw new Error("no socket");
  await master.until(() => master.received.length > 0);
  if (garbage !== undefined) socket.send(garbage);
  else master.send(socket, { kind: "lead", term: -1 });
  await master.until(() => master.ofKind("hello").length === 2);
  expect(side.refusals).toEqual([]);
});

test("a frame out of order ends the connection", async () => {
  await using master = await FakeMaster.start();
  master.greet = () => [master.welcome(), { kind: "lead", term: 1 }];
  using side = new Side([master.url]);
  await master.until(() => side.messages.length === 1);
  const [socket] = master.sockets;
  const { encode } = await import("@msgpack/msgpack");
  socket?.send(encode([5, 0, [{ kind: "lead", term: 2 }]]));
  await master.until(() => side.messages.length === 2);
  expect(side.messages).toEqual([
    { kind: "lead", term: 1 },
    { kind: "lead", term: 1 },
  ]);
});

test("messages of a kind this worker does not know are skipped", async () => {
  await using master = await FakeMaster.start();
  master.greet = () => [
    master.welcome(),
    { kind: "fromTheFuture" } as unknown as MasterMessage,
    { kind: "lead", term: 1 },
  ];
  using side = new Side([master.url]);
  await master.until(() => side.messages.length > 0);
  expect(side.messages).toEqual([{ kind: "lead", term: 1 }]);
});

test("a refusal is final when no other master is left", async () => {
  await using master = await FakeMaster.start();
  master.greet = () => [{ kind: "refuse", code: "protocol_version", message: "too old" }];
  using side = new Side([master.url]);
  await master.until(() => side.refusals.length > 0);
  const hint = expect.stringContaining("needs masters of 0.11.0 or later");
  expect(side.refusals).toEqual([{ code: "protocol_version", message: "too old", hint }]);
});

test("one master that refuses does not end a worker that others welcome", async () => {
  await using refusing = await FakeMaster.start();
  await using welcoming = await FakeMaster.start();
  refusing.greet = () => [{ kind: "refuse", code: "foreign_journal", message: "no" }];
  welcoming.greet = () => [welcoming.welcome(), { kind: "lead", term: 1 }];
  using side = new Side([refusing.url, welcoming.url]);
  await welcoming.until(() => side.messages.length > 0 && refusing.received.length > 0);
  expect(side.refusals).toEqual([]);
});

test("a master that refused is dialled again, and leads when it was put right", async () => {
  await using first = await FakeMaster.start();
  await using second = await FakeMaster.start();
  second.greet = () => [{ kind: "refuse", code: "unauthorized", message: "no valid token" }];
  const clock = new HandClock();
  using side = new Side([first.url, second.url], null, clock);
  await first.until(() => side.sessions.openUrls(undefined).length > 0);
  await second.until(() => !side.sessions.urls(undefined).includes(second.url));
  second.greet = () => [second.welcome(), { kind: "lead", term: 2 }];
  first.greet = undefined;
  first.sockets[0]?.terminate();
  await first.until(() => side.closed.length > 0);
  clock.pass(30_000);
  await second.until(() => side.messages.length > 0);
  expect(side.messages).toEqual([{ kind: "lead", term: 2 }]);
  expect(side.refusals).toEqual([]);
});

test("a worker that was welcomed is not ended by a refusal of its only master", async () => {
  await using master = await FakeMaster.start();
  const clock = new HandClock();
  using side = new Side([master.url], null, clock);
  const isOpen = () => side.sessions.openUrls(undefined).length > 0;
  await master.until(isOpen);
  master.greet = () => [{ kind: "refuse", code: "unauthorized", message: "no valid token" }];
  master.sockets[0]?.terminate();
  await master.until(() => !isOpen());
  clock.pass(2_000);
  await master.until(() => side.sessions.urls(undefined).length === 0);
  expect(side.refusals).toEqual([]);
  master.greet = () => [master.welcome()];
  clock.pass(30_000);
  await master.until(isOpen);
});

test("a worker ends if the leader forbids the task names of its app", async () => {
  await using master = await FakeMaster.start();
  const refusal = { code: "forbidden", message: 'Task "greet" belongs to app shop.' };
  using side = new Side([master.url], null, systemClock, "secret", true);
  await master.until(() => side.sessions.openUrls(undefined).length > 0);
  for (const socket of master.sockets) master.send(socket, { kind: "refuse", ...refusal });
  await master.until(() => side.closed.length > 0);
  expect(side.refusals).toMatchObject([refusal]);
});

test("a list of masters that is full makes room for new ones", async () => {
  await using first = await FakeMaster.start();
  await using second = await FakeMaster.start();
  second.greet = () => [second.welcome(), { kind: "lead", term: 2 }];
  const gone = Array.from({ length: 100 }, (_, i) => `http://127.0.0.1:${i + 1}`);
  first.greet = () => [
    first.welcome({ masters: [first.url, ...gone] }),
    { kind: "masters", masters: [first.url, second.url] },
  ];
  using side = new Side([first.url]);
  await second.until(() => side.messages.some(({ kind }) => kind === "lead"));
  expect(side.sessions.urls(undefined).toSorted()).toEqual([first.url, second.url].toSorted());
});

test("an id in use is final, whatever other masters say", async () => {
  await using refusing = await FakeMaster.start();
  await using welcoming = await FakeMaster.start();
  refusing.greet = () => [{ kind: "refuse", code: "worker_id_in_use", message: "taken" }];
  using side = new Side([refusing.url, welcoming.url]);
  await refusing.until(() => side.refusals.length > 0);
});

test("a master whose protocol this worker does not speak is refused from this side", async () => {
  await using master = await FakeMaster.start();
  master.greet = () => [master.welcome({ protocol: 99 })];
  using side = new Side([master.url]);
  await master.until(() => side.refusals.length > 0);
  expect(side.refusals[0]?.code).toBe("protocol_version");
});

test("a worker with outcomes for one journal does not serve another", async () => {
  await using master = await FakeMaster.start();
  using side = new Side([master.url], "another-journal");
  await master.until(() => side.refusals.length > 0);
  expect(side.refusals[0]?.code).toBe("foreign_journal");
  expect(master.received[0]).toMatchObject({ kind: "hello", journalId: "another-journal" });
});

test("a wrong token is told in plain HTTP and is final", async () => {
  await using master = await FakeMaster.start();
  answerUnauthorized(master, () => ({ detail: "No valid token" }));
  using side = new Side([master.url]);
  await master.until(() => side.refusals.length > 0);
  expect(side.refusals).toEqual([{ code: "unauthorized", message: "No valid token" }]);
});

test("masters named in a welcome are dialled too", async () => {
  await using first = await FakeMaster.start();
  await using second = await FakeMaster.start();
  first.greet = () => [first.welcome({ masters: [first.url, second.url] })];
  second.greet = () => [second.welcome(), { kind: "lead", term: 1 }];
  using side = new Side([first.url]);
  await second.until(() => side.messages.length > 0);
  expect(side.sessions.urls(side.last)).toEqual([second.url, first.url]);
});

test("a master known by two addresses has one session", async () => {
  await using master = await FakeMaster.start();
  const other = `http://localhost:${master.port}`;
  master.greet = () => [
    master.welcome({ masters: [master.url, other] }),
    { kind: "lead", term: 1 },
  ];
  using side = new Side([master.url]);
  await master.until(() => master.ofKind("hello").length >= 2);
  await master.until(
    () => master.sockets.filter(({ readyState }) => readyState === 1).length === 1,
  );
  expect(side.closed).toEqual([]);
  expect(side.sessions.urls(side.last)).toEqual([master.url]);
});

test.each([true, false])(
  "an address that is no longer announced is dropped if masters are disposable: %s",
  async (disposable) => {
    await using master = await FakeMaster.start();
    await using given = await FakeMaster.start();
    await using learned = await FakeMaster.start();
    given.greet = learned.greet = undefined;
    master.greet = () => [
      master.welcome({ masters: [master.url, learned.url], disposable }),
      { kind: "masters", masters: [master.url] },
    ];
    using side = new Side([master.url, given.url], null, new HandClock());
    await master.until(() => side.messages.length > 0);
    expect(side.sessions.urls(side.last)).toEqual([
      master.url,
      given.url,
      ...(disposable ? [] : [learned.url]),
    ]);
  },
);

test("requests go to a master's own address, and not to the service name that led to it", async () => {
  await using master = await FakeMaster.start();
  master.greet = () => [master.welcome({ disposable: true }), { kind: "lead", term: 1 }];
  using side = new Side([`http://localhost:${master.port}`], null, new HandClock());
  await expect.poll(() => side.sessions.urlOf(side.last)).toBe(master.url);
  expect([side.sessions.urls(side.last), side.closed]).toEqual([[master.url], []]);
});

test("an unreachable address of a connected master disturbs neither its session nor its requests", async () => {
  await using master = await FakeMaster.start();
  await using advertised = await FakeMaster.start();
  let dials = 0;
  advertised.server.on("connection", (socket) => {
    dials++;
    socket.destroy();
  });
  master.greet = () => [master.welcome({ masters: [advertised.url], suspectAfterMs: 600_000 })];
  using side = new Side([master.url]);
  await master.until(() => dials >= 3);
  expect([side.closed, side.warnings]).toEqual([[], []]);
  expect(side.sessions.urls(undefined)).toEqual([master.url]);
});

test("a frame that trickles in for longer than the timeout does not end the session", async () => {
  await using master = await FakeMaster.start();
  const clock = new HandClock();
  using side = new Side([master.url], null, clock);
  await master.until(() => side.sessions.openUrls(undefined).length > 0);
  const [socket] = master.sockets;
  if (!socket) throw new Error("no socket");
  for (let part = 0; part < 40; part++) {
    socket.send(Uint8Array.of(0), { fin: false });
    await sleep(5);
    clock.pass(250);
  }
  expect([side.closed, side.warnings]).toEqual([[], []]);
});

test("a worker whose own token is unknown says so once and keeps asking, until the token is ended", async () => {
  await using master = await FakeMaster.start();
  let [asked, ended] = [0, false];
  answerUnauthorized(master, () => ({ detail: `answer ${++asked}`, ended }));
  const clock = new HandClock();
  using side = new Side([master.url], null, clock, newToken(undefined));
  await side.redial(clock, 3);
  expect(side.refusals).toEqual([]);
  expect(side.warnings).toEqual([expect.stringMatching(/and retrying.*answer 1/)]);
  ended = true;
  clock.pass(5_000);
  await master.until(() => side.refusals.length > 0);
  expect(side.refusals).toMatchObject([{ code: "unauthorized", ended: true }]);
});

test("a worker says once that an address has another key, sends it nothing, and keeps asking", async () => {
  const key = newKey();
  let received = 0;
  await using server = createServer({ key, cert: certificateFor(key) }, (socket) => {
    socket.on("data", () => received++).on("error", () => socket.destroy());
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  const url = `https://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const clock = new HandClock();
  using side = new Side([url], null, clock, newToken("1".repeat(32)));
  await side.redial(clock, 3);
  expect([side.refusals, received]).toEqual([[], 0]);
  expect(side.warnings).toEqual([expect.stringContaining("does not have the key")]);
});

function answerUnauthorized({ server }: FakeMaster, problem: () => object): void {
  server.removeAllListeners("upgrade");
  server.on("upgrade", (_request, socket) => {
    const body = JSON.stringify({ type: "urn:skein:error", code: "unauthorized", ...problem() });
    const head = "HTTP/1.1 401 Unauthorized\r\nConnection: close\r\n";
    socket.end(`${head}Content-Length: ${body.length}\r\n\r\n${body}`);
  });
}

test("an idle session wakes the worker once per second, and still notices silence in time", async () => {
  await using master = await FakeMaster.start();
  master.greet = () => [master.welcome(), { kind: "lead", term: 7 }];
  const clock = new HandClock();
  using side = new Side([master.url], null, clock);
  await master.until(() => side.messages.length > 0);
  clock.pass(2_000);
  expect(clock.wakeUps).toBeLessThanOrEqual(3);
  expect(side.warnings).toEqual([]);
  clock.pass(1_250);
  expect(side.warnings).toEqual([expect.stringContaining("not responding")]);
});
