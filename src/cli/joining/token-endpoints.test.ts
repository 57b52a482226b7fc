import { expect, test } from "vitest";
import { newToken } from "../../protocol/access/token.ts";
import { tokenEndpoints } from "./token-endpoints.ts";

const here = ["http://127.0.0.1:7420"];
const listening = (masters: string[], needsFixedName: boolean) => ({
  masters,
  pin: "ab",
  package: { needsFixedName },
});

const token = newToken("ab".repeat(16));
const producerEndpoints = (cluster: Parameters<typeof tokenEndpoints>[1], masters: string[]) =>
  tokenEndpoints({ role: "producer" }, cluster, { masters, token });
const pods = listening(["https://10.0.0.1:7420"], false);

test("an app gets the public address and no pin, but a worker does not", () => {
  const cluster = { ...pods, publicUrl: "https://jobs.example" };
  const dialled = { masters: here, token };
  expect(tokenEndpoints({ role: "app" }, cluster, dialled)).toEqual({
    urls: [cluster.publicUrl],
    isPinned: false,
  });
  expect(tokenEndpoints({ role: "worker" }, cluster, dialled)).toEqual({
    urls: pods.masters,
    isPinned: true,
  });
});

test("the name that was dialled replaces the addresses of pods, unless it may be a proxy", () => {
  const masters = ["https://skein-master:7420"];
  expect(tokenEndpoints({ role: "app" }, pods, { masters, token })).toEqual({
    urls: masters,
    isPinned: true,
  });
  const { urls, note } = tokenEndpoints({ role: "app" }, pods, {
    masters,
    token: newToken(undefined),
  });
  expect(urls).toEqual(pods.masters);
  expect(note).toContain("host name");
});

test("with --cert, a producer gets the address of every master", () => {
  const masters = ["https://a.example:7420", "https://b.example:7420"];
  expect(producerEndpoints(listening(masters, true), here)).toEqual({
    urls: masters,
    isPinned: false,
  });
  const { note } = producerEndpoints(listening(["https://10.0.0.1:7420"], true), here);
  expect(note).toContain("must be valid for 10.0.0.1");
});

test("without --cert, a producer gets loopback, and is told the ways to other machines", () => {
  const alone = { masters: here, pin: null, package: { needsFixedName: true } };
  for (const cluster of [alone, listening(["https://10.0.0.1:7420"], false)]) {
    const { urls, note } = producerEndpoints(cluster, here);
    expect(urls).toEqual(here);
    expect(note).toMatch(/only on this machine.*--cert.*--via/);
  }
});

test("no address is made up where a producer could use none", () => {
  const masters = ["https://10.0.0.1:7420"];
  expect(() => producerEndpoints(listening(masters, false), masters)).toThrow(/could not reach/);
});
