import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { connect, createServer } from "node:net";
import { describe, expect, it, vi } from "vitest";
import { type Clock, systemClock } from "../../../lib/clock.ts";
import { limits } from "../../../protocol/limits.ts";
import { checkPort } from "./addresses.ts";
import { SlotGang } from "./gang.ts";
import { greet, roundKey } from "./handshake.ts";
import { freeRound, TestRound } from "./round.fixture.ts";

const mib = 1_048_576;
const near = ["10.1.1.1", "10.1.1.1"];
/** Both addresses are this machine's, but the members take them for two machines. */
const far = ["127.0.0.1", "localhost"];
const text = (bytes: Uint8Array) => Buffer.from(bytes).toString();
const roundOn = async (hosts: readonly string[]) => new TestRound(await freeRound(hosts));

/** A minute takes 0.3 s. */
const hasty: Clock = {
  ...systemClock,
  now: () => systemClock.now() * 200,
  after: (ms, fire) => systemClock.after(ms / 200, fire),
};
/** Only the long waits of a link are short, so a busy machine does not fail a handshake. */
const impatient: Clock = {
  ...systemClock,
  after: (ms, fire) =>
    systemClock.after(ms === limits.gangContactMs || ms === limits.gangBrokenMs ? 20 : ms, fire),
};

describe.each([
  ["on one machine", near],
  ["on two machines", far],
])("two ranks %s", (_where, hosts) => {
  it("get each other's messages whole and in order, if both call at once", async () => {
    using round = await roundOn(hosts);
    const members = await round.pair();
    const sent = [0, 1, 70_000, 0, 5, 3 * mib, 8].map((size) => randomBytes(size));
    await Promise.all(
      members.map(async ({ gang }) => {
        for (const bytes of sent) void gang.send(1 - gang.rank, bytes);
        for (const bytes of sent) {
          const got = await gang.receive(1 - gang.rank);
          expect(bytes.equals(Buffer.from(got.buffer))).toBe(true);
        }
      }),
    );
  });

  it("both send more than may be unread in one message before they receive", async () => {
    using round = await roundOn(hosts);
    const large = new Uint8Array(limits.gangUnreadBytesMax + 4 * mib);
    const lengths = (await round.pair()).map(async ({ gang }) => {
      await gang.send(1 - gang.rank, large);
      return (await gang.receive(1 - gang.rank)).length;
    });
    expect(await Promise.all(lengths)).toEqual([large.length, large.length]);
  });

  it("deliver what one sent before it returned, even if the other starts later", async () => {
    using round = await roundOn(hosts);
    const early = await round.join(0);
    void early.gang.send(1, new Uint8Array(8 * mib));
    void early.gang.send(1, Buffer.from("last"));
    const left = early.leave().then(() => early.close());
    const { gang } = await round.join(1);
    await left;
    expect((await gang.receive(0)).length).toBe(8 * mib);
    expect(text(await gang.receive(0))).toBe("last");
    await expect(gang.receive(0)).rejects.toThrow("Rank 0 has returned");
    await expect(gang.send(0, new Uint8Array(1))).rejects.toThrow("Rank 0 has returned");
    await expect(gang.barrier()).rejects.toThrow("Rank 0 has returned");
  });

  it("tell a rank that has failed from one that has returned", async () => {
    using round = await roundOn(hosts);
    const [a, b] = await round.pair(impatient);
    await Promise.all([a.gang.barrier(), b.gang.barrier()]);
    b.close();
    await expect(a.gang.receive(1)).rejects.toThrow("The connection to rank 1 was lost");
  });

  it("do not talk if they are of different rounds", async () => {
    using round = await roundOn(hosts);
    const old = await round.join(0, { attempt: 1, clock: hasty });
    const next = await round.join(1, { attempt: 2, clock: hasty });
    await Promise.all([
      expect(old.gang.send(1, Buffer.from("stale"))).rejects.toThrow("Rank 1 cannot be reached"),
      expect(next.gang.receive(0)).rejects.toThrow("Rank 0 cannot be reached"),
    ]);
  });
});

describe("a rank", () => {
  it("waits while the other has too much unread, and a barrier passes those messages", async () => {
    using round = await roundOn(near);
    const [a, b] = await round.pair();
    let sent = 0;
    const count = limits.gangUnreadBytesMax / mib + 10;
    const block = new Uint8Array(mib);
    const sends = Array.from({ length: count }, () => a.gang.send(1, block).then(() => sent++));
    await Promise.all([a.gang.barrier(), b.gang.barrier()]);
    await Promise.all([a.gang.barrier(), b.gang.barrier()]);
    expect(sent).toBe(limits.gangUnreadBytesMax / mib + 1);
    for (let i = 0; i < count; i++) expect((await b.gang.receive(0)).length).toBe(mib);
    await Promise.all(sends);
  });

  it("gets an error instead of a deadlock if both only send", async () => {
    using round = await roundOn(near);
    const block = new Uint8Array(mib);
    const floods = (await round.pair(impatient)).map(async ({ gang }) => {
      for (;;) await gang.send(1 - gang.rank, block);
    });
    await expect(Promise.race(floods)).rejects.toThrow("Call receive between sends");
  });

  it("returns although neither rank has received what the other sent", async () => {
    using round = await roundOn(near);
    const block = new Uint8Array(mib);
    const left = (await round.pair()).map(async (member) => {
      for (let i = 0; i < 50; i++) void member.gang.send(1 - member.gang.rank, block);
      await member.leave();
    });
    await expect(Promise.all(left)).resolves.toHaveLength(2);
  });

  it("leaves a barrier only when all seven have reached it, many times over", async () => {
    using round = await roundOn(["a", "a", "a", "a", "a", "a", "a"]);
    const reached = round.round.hosts.map(() => 0);
    const runs = reached.map(async (_, rank) => {
      const member = await round.join(rank);
      for (let step = 1; step <= 30; step++) {
        if (step % 7 === rank) await new Promise((resolve) => setTimeout(resolve, 2));
        reached[rank] = step;
        await member.gang.barrier();
        expect(Math.min(...reached)).toBeGreaterThanOrEqual(step);
      }
      await member.leave();
      member.close();
    });
    await Promise.all(runs);
  });

  it("names the port of a rank that never starts", async () => {
    using round = await roundOn(near);
    const { gang } = await round.join(0, { clock: hasty });
    await expect(gang.receive(1)).rejects.toThrow(
      `Rank 1 cannot be reached on port ${round.round.port + 1} of 10.1.1.1`,
    );
  });

  it("ends all its waits at a cancel, and frees its port", async () => {
    using round = await roundOn(near);
    const member = await round.join(0);
    const { gang } = member;
    const waits = [gang.receive(1), gang.receive(0), gang.send(1, Buffer.of(1)), gang.barrier()];
    member.abort(new Error("cancelled"));
    for (const wait of [...waits, gang.receive(1)]) await expect(wait).rejects.toThrow("cancelled");
    await checkPort(round.round, 0);
  });

  it("closes the connections of unauthenticated peers, and still talks to its gang", async () => {
    using round = await roundOn(near);
    const [a, b] = await round.pair();
    const call = () => connect(round.round.port, "127.0.0.1").on("error", () => {});
    for (const noise of ["GET / HTTP/1.1\r\n\r\n", `\x01\0\x01\0\0${"x".repeat(100)}`]) {
      const socket = call().resume();
      socket.write(noise);
      await vi.waitFor(() => expect(socket.destroyed).toBe(true), 30_000);
    }
    const wrong = call();
    await expect(greet(wrong, roundKey("00", "j", 1), 1, 0)).rejects.toThrow("not a member");
    wrong.destroy();
    await b.gang.send(0, Buffer.from("hello"));
    expect(text(await a.gang.receive(1))).toBe("hello");
  });

  it("takes a member's connection without TLS only from its own machine", async () => {
    using round = await roundOn(far);
    await round.join(0);
    const key = roundKey(round.round.secret, "j", 1);
    const greetFrom = (localAddress: string) => {
      const socket = connect({ port: round.round.port, host: "127.0.0.1", localAddress });
      return greet(
        socket.on("error", () => {}),
        key,
        1,
        0,
      ).finally(() => socket.destroy());
    };
    await expect(greetFrom("127.0.0.2")).rejects.toThrow(/closed|ECONNRESET/);
    await greetFrom("127.0.0.1");
  });

  it("begins with TLS when it calls another machine", async () => {
    using round = await roundOn(["localhost", "127.0.0.1"]);
    await using server = createServer().listen(round.round.port + 1, "127.0.0.1");
    const first = new Promise<Buffer>((resolve) =>
      server.on("connection", (socket) => socket.on("error", () => {}).on("data", resolve)),
    );
    await once(server, "listening");
    const member = await round.join(0);
    void member.gang.send(1, Buffer.from("secret"));
    expect([...(await first).subarray(0, 2)]).toEqual([0x16, 0x03]);
    member.close();
  });

  it("listens only on loopback if its gang is on one machine", async () => {
    for (const [hosts, answer] of [
      [near, "ECONNREFUSED"],
      [far, "connected"],
    ] as const) {
      using round = await roundOn(hosts);
      await round.join(0);
      const socket = connect(round.round.port, "127.0.0.2");
      const end = once(socket, "connect").then(
        () => "connected",
        (error: NodeJS.ErrnoException) => error.code,
      );
      expect(await end).toBe(answer);
      socket.destroy();
    }
  });
});

describe("a gang of one", () => {
  it("passes barriers, and receives copies of what it sends to itself", async () => {
    const { rank, size, send, receive, barrier } = new SlotGang();
    expect([rank, size]).toEqual([0, 1]);
    const numbers = Float64Array.of(1, 2, 3);
    await send(0, numbers.subarray(1));
    numbers.fill(0);
    await barrier();
    expect([...new Float64Array((await receive(0)).buffer)]).toEqual([2, 3]);
  });

  it("explains a wrong rank, a wrong message, and too many messages", async () => {
    const { send, receive } = new SlotGang();
    await expect(receive(1)).rejects.toThrow("Submit its job with `gang: true`");
    await expect(send(0, "text" as never)).rejects.toThrow("a Buffer or a typed array");
    await expect(send(0, new Uint8Array(limits.gangMessageBytesMax + 1))).rejects.toThrow("parts");
    await send(0, new Uint8Array(limits.gangUnreadBytesMax));
    await expect(send(0, Buffer.of(1))).rejects.toThrow(
      "Receive those messages before sending more",
    );
  });
});

it("the wait for first contact grows by the time that a build may take", async () => {
  using round = new TestRound({ ...(await freeRound(near)), prepareMs: 30_000 });
  const { gang } = await round.join(0, { clock: hasty });
  const seconds = limits.gangContactMs / 1_000 + 30;
  await expect(gang.receive(1)).rejects.toThrow(`did not start within ${seconds} s`);
});

it("a rank tries to connect for gangContactMs, and gives up at its next try", async () => {
  const retryMsMax = 250;
  let now = 0;
  /** Skips the waits between tries. No longer timer fires. */
  const clock: Clock = {
    ...systemClock,
    now: () => now,
    after(ms, fire) {
      if (ms > retryMsMax) return () => {};
      return systemClock.after(0, () => {
        now += ms;
        fire();
      });
    },
  };
  using round = await roundOn(near);
  const { gang } = await round.join(0, { clock });
  await expect(gang.receive(1)).rejects.toThrow("Rank 1 cannot be reached");
  expect(now).toBeGreaterThanOrEqual(limits.gangContactMs);
  expect(now).toBeLessThan(limits.gangContactMs + retryMsMax);
});
