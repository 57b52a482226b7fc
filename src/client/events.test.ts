import * as fc from "fast-check";
import { expect, test } from "vitest";
import { anyCuts, cutAt } from "../protocol/chunks.fixture.ts";
import { MessageReader } from "./message-reader.ts";
import { clusterEvents, type ClusterEvent, type EventsCursor } from "./streams.ts";
import type { TransportResponse } from "./transport.ts";

const row = (n: number) =>
  `id: 7.${n}\nevent: timeline\ndata: {"id":"7.${n}","text":"ä \\u001b[31m <b>"}\n\n`;
const tick = 'id: 7.0\nevent: tick\ndata: {"journal":"j1"}\n\n';

/** A body in pieces, which then ends, or breaks. */
function answer(pieces: readonly Uint8Array[], end: "ends" | "breaks"): TransportResponse {
  async function* body(): AsyncGenerator<Uint8Array> {
    yield* pieces;
    if (end === "breaks") throw new Error("cut");
  }
  return { status: 200, header: () => null, body: body() } as unknown as TransportResponse;
}

const bytesOf = (text: string) => new TextEncoder().encode(text);

test("events are cut out of any pieces; a stream that breaks or ends is opened anew from its last row", async () => {
  const leaving = new AbortController();
  const asked: EventsCursor[] = [];
  const first = bytesOf(tick + row(1) + row(2));
  const answers = [
    answer(
      [...first].map((byte) => Uint8Array.of(byte)),
      "breaks",
    ),
    answer([bytesOf(row(3)), bytesOf(row(4).slice(0, 20))], "ends"),
    answer([bytesOf(row(4))], "ends"),
  ];
  const seen: ClusterEvent[] = [];
  const open = async (place: EventsCursor) => {
    asked.push(place);
    return answers.shift() ?? answer([], "ends");
  };
  for await (const event of clusterEvents(open, { after: "6.1", signal: leaving.signal })) {
    seen.push(event);
    if (seen.length === 5) break;
  }
  expect(seen.map(({ event, id }) => `${event} ${id}`)).toEqual([
    "tick 7.0",
    "timeline 7.1",
    "timeline 7.2",
    "timeline 7.3",
    "timeline 7.4",
  ]);
  expect(seen[1]?.data).toEqual({ id: "7.1", text: "ä \u001b[31m <b>" });
  expect(asked).toEqual([
    { after: "6.1", journal: undefined },
    { after: "7.2", journal: "j1" },
    { after: "7.3", journal: "j1" },
  ]);
});

test("any events are read back, in every spelling that the standard allows and wherever it is cut", async () => {
  const event = fc.record(
    {
      event: fc.constantFrom("timeline", "job", "new-kind"),
      data: fc.record({ text: fc.string({ unit: "binary" }) }, { noNullPrototype: true }),
      id: fc.stringMatching(/^[0-9a-f][0-9a-f:. ]{0,9}$/),
    },
    { requiredKeys: ["event", "data"], noNullPrototype: true },
  );
  const spelling = fc.tuple(
    fc.constantFrom("\n", "\r\n", "\r"),
    fc.constantFrom(" ", ""),
    fc.nat(1),
  );
  const property = fc.property(
    fc.array(event),
    spelling,
    anyCuts,
    (all, [end, gap, indent], cuts) => {
      const lines = all.flatMap(({ event: name, data, id }) => [
        ": a comment",
        "",
        ...(id === undefined ? [] : [`id:${gap}${id}`]),
        `event:${gap}${name}`,
        ...JSON.stringify(data, null, indent)
          .split("\n")
          .map((part) => `data:${gap}${part}`),
        "",
      ]);
      // The last event is unfinished, and must not be delivered.
      const text = [...lines, "event: job", "data: {}", ""].join(end);
      const reader = new MessageReader<ClusterEvent>();
      expect(cutAt(Buffer.from(text), cuts).flatMap((chunk) => [...reader.push(chunk)])).toEqual(
        all,
      );
    },
  );
  await fc.assert(property, { numRuns: 300 });
});
