// The real client groups its submits for the real API.

import { expect, test } from "vitest";
import { createClient, fetchTransport, type Transport } from "../src/client/index.ts";
import { SubmitGroups } from "../src/client/submit-groups.ts";
import { ApiWorld, commandSpec, token } from "../src/master/api/api-world.fixture.ts";

/** Submits `count` jobs at once. Job i has the label n=i, and `sendGroup` carries the groups. */
async function submitAll(world: ApiWorld, count: number, sendGroup: Transport, broken = -1) {
  const sent = { alone: 0, groups: 0 };
  const transport: Transport = (request) => {
    const isGroup = request.url.endsWith(":submit");
    sent[isGroup ? "groups" : "alone"]++;
    return (isGroup ? sendGroup : fetchTransport)(request);
  };
  const masters = [`http://127.0.0.1:${world.port}`];
  const client = createClient({ masters, token, transport, SubmitGroups });
  const round = () =>
    Promise.all(
      Array.from({ length: count }, (_, i) => {
        const spec = { ...commandSpec, labels: { n: `${i}` }, ...(i === broken && { task: "" }) };
        return client.submit({ head: { spec } as never, lines: Buffer.from('"größe 🧶"\n') }).then(
          ({ labels }) => Number(labels["n"]),
          (error: { code: string }) => error.code,
        );
      }),
    );
  return { answers: await round(), sent, round };
}

const upTo = (count: number): unknown[] => Array.from({ length: count }, (_, i) => i);
const jobsIn = ({ master }: ApiWorld) => master.loop.peek(({ jobs }) => jobs.size);

test("many submits at once share requests, and each caller gets its own job", async () => {
  await using world = await ApiWorld.open();
  const { answers, sent } = await submitAll(world, 45, fetchTransport);
  expect(answers).toEqual(upTo(45));
  expect(sent).toEqual({ alone: 8, groups: 3 });
  expect(jobsIn(world)).toBe(45);
});

test("a bad submit in a group fails by itself", async () => {
  await using world = await ApiWorld.open();
  const { answers, sent } = await submitAll(world, 24, fetchTransport, 12);
  expect(answers).toEqual(upTo(24).with(12, "invalid"));
  expect(sent).toEqual({ alone: 9, groups: 1 });
  expect(jobsIn(world)).toBe(23);
});

test("a group whose response is lost creates no job twice", async () => {
  await using world = await ApiWorld.open();
  const { answers, sent } = await submitAll(world, 24, async (request) => {
    await (await fetchTransport(request)).text();
    throw new Error("the connection was cut");
  });
  expect(answers).toEqual(upTo(24));
  expect(sent).toEqual({ alone: 24, groups: 1 });
  expect(jobsIn(world)).toBe(24);
});

test("a master without the route gets one group, and then single submits", async () => {
  await using world = await ApiWorld.open();
  const unknown: Transport = (request) => fetchTransport({ ...request, url: `${request.url}-x` });
  const { answers, sent, round } = await submitAll(world, 24, unknown);
  expect([answers, await round()]).toEqual([upTo(24), upTo(24)]);
  expect(sent).toEqual({ alone: 48, groups: 1 });
});
