import { getEventListeners } from "node:events";
import { expect, test } from "vitest";
import { createClient, type Transport } from "./index.ts";

/** A transport that never responds and rejects on abort. */
const silence: Transport = ({ signal }) =>
  new Promise((_, reject) => {
    for (let n = 0; n < 3; n++) signal?.addEventListener("abort", () => reject(signal.reason));
  });
const cut: Transport = async () => {
  throw new Error("nobody listens");
};

test.each([
  ["that wait for an answer", silence, 1],
  ["that wait for their next try", cut, 1],
  ["of a client of several masters", silence, 2],
])("a signal has one listener for all calls %s, and ends them", async (_what, send, count) => {
  const masters = Array.from({ length: count }, (_, i) => `http://master-${i}`);
  const transport = Object.assign(send.bind(undefined), { aside: silence });
  const client = createClient({ masters, token: "x", transport });
  const stop = new AbortController();
  const { signal } = stop;
  const calls = Array.from({ length: 20 }, () => client.status({ signal }));
  await new Promise((resolve) => setTimeout(resolve, 5));
  expect(getEventListeners(signal, "abort")).toHaveLength(1);
  stop.abort(new Error("enough"));
  const ends = await Promise.allSettled(calls);
  for (const end of ends) expect(end).toMatchObject({ reason: { message: "enough" } });
});
