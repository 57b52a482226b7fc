// The network is a fake here: nothing is dialed or looked up.

import { expect, test } from "vitest";
import type { DataOffer } from "../../../protocol/data/blob-messages.ts";
import { probePort } from "./port-probe.ts";

const names: Record<string, string[]> = { "w1.test": ["192.0.2.7"], "back.test": ["127.0.0.1"] };
const [near, far, pin] = ["127.0.0.1:5000", "192.0.2.6:5000", "pin"];

async function probe(remote: string, said: Partial<DataOffer>, ownHost?: string, answer = "w1 a") {
  const dialed: string[] = [];
  const offer = { port: 7421, room: { bytes: 0, percent: 0 }, ...said };
  const found = await probePort(
    { id: "w1", incarnation: "a", remote, offer },
    {
      ownHost: () => ownHost,
      lookup: (host) => Promise.resolve(names[host] ?? []),
      ping({ address }) {
        dialed.push(address);
        return Promise.resolve(answer);
      },
    },
  ).catch((error: Error) => error);
  return { found, dialed };
}

test.each([
  [near, {}, "http://127.0.0.1:7421"],
  [far, { pin }, "https://192.0.2.6:7421"],
  ["[2001:db8::6]:5000", { pin }, "https://[2001:db8::6]:7421"],
  [far, { pin, advertise: "w1.test:9000" }, "https://192.0.2.7:9000"],
  [far, { pin, advertise: "2001:db8::7" }, "https://[2001:db8::7]:7421"],
])("a worker from %s that offers %j is found at %s", async (remote, offer, address) => {
  expect(await probe(remote, offer)).toEqual({ found: { address }, dialed: [address] });
});

test("other machines reach a worker on the master's machine under the master's host", async () => {
  const { found } = await probe(near, { pin }, "m1.test");
  expect(found).toEqual({ address: "https://m1.test:7421", local: "https://127.0.0.1:7421" });
});

test.each([
  [far, {}],
  [near, { advertise: "192.0.2.9" }],
  ...[
    "127.0.0.1",
    "back.test",
    "::ffff:7f00:1",
    "[::1]:80",
    "0.0.0.0",
    "fe80::1",
    "224.0.0.1",
    "w1.test/path",
    "user@w1.test",
    "w1.test:70000",
    "",
  ].map((advertise): [string, Partial<DataOffer>] => [far, { pin, advertise }]),
])("a worker from %s that offers %j is not dialed", async (remote, offer) => {
  const { found, dialed } = await probe(remote, offer);
  expect([found instanceof Error, dialed]).toEqual([true, []]);
});

test("an address at which somebody else answers is not passed on", async () => {
  const { found } = await probe(far, { pin, advertise: "w1.test" }, undefined, "w2 a");
  expect(found).toEqual(new Error("it does not respond at https://192.0.2.7:7421"));
});
