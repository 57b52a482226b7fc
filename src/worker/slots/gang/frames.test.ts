import { PassThrough, Duplex } from "node:stream";
import * as fc from "fast-check";
import { expect, it } from "vitest";
import { type Clock, systemClock } from "../../../lib/clock.ts";
import { frameHead, frameKind, GangFrameReader } from "./frames.ts";
import { Link } from "./link.ts";

it("messages come out as they went in, wherever the stream is cut", async () => {
  const cuts = fc.array(fc.integer({ min: 1, max: 40 }), { minLength: 1 });
  await fc.assert(
    fc.property(fc.array(fc.uint8Array({ maxLength: 100 })), cuts, (sent, sizes) => {
      const barrier = frameHead(frameKind.barrier);
      const stream = Buffer.concat(
        sent.flatMap((one) => [frameHead(frameKind.message, one.length), one, barrier]),
      );
      const got: Uint8Array[] = [];
      let heads = 0;
      const reader = new GangFrameReader({
        onHead: () => heads++,
        onMessage: (one) => got.push(one),
      });
      for (let at = 0, i = 0; at < stream.length; i++) {
        reader.push(stream.subarray(at, (at += sizes[i % sizes.length] ?? 1)));
      }
      expect(got).toEqual(sent);
      expect(heads).toBe(sent.length * 2);
    }),
  );
});

it("any bytes on a link end in an error of the gang, never in a crash or a hang", async () => {
  const clock: Clock = { ...systemClock, after: (_ms, fire) => systemClock.after(0, fire) };
  const head = fc
    .tuple(fc.nat(6), fc.oneof(fc.nat(20), fc.nat(2 ** 32 - 1)))
    .map(([kind, number]) => frameHead(kind as never, number));
  await fc.assert(
    fc.property(fc.array(fc.oneof(head, fc.uint8Array())), async (pieces) => {
      const readable = new PassThrough();
      const link = new Link(1, clock);
      link.attach(Duplex.from({ readable, writable: new PassThrough().resume() }));
      readable.end(Buffer.concat(pieces));
      const drain = async () => {
        for (;;) await link.receive();
      };
      await expect(drain()).rejects.toMatchObject({ name: "GangError" });
    }),
    { numRuns: 200 },
  );
});
