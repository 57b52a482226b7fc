import { expect, test } from "vitest";
import { producerPlace } from "./producer-place.ts";

const here = ["http://127.0.0.1:7420"];
const listening = (masters: string[], needsFixedName: boolean) => ({
  masters,
  pin: "ab",
  package: { needsFixedName },
});

test("with --cert, a producer gets the address of every master", () => {
  const masters = ["https://a.example:7420", "https://b.example:7420"];
  expect(producerPlace(listening(masters, true), here)).toEqual({ urls: masters, note: undefined });
  const { note } = producerPlace(listening(["https://10.0.0.1:7420"], true), here);
  expect(note).toContain("must be valid for 10.0.0.1");
});

test("without --cert, a producer gets loopback, and is told the ways to other machines", () => {
  const alone = { masters: here, pin: null, package: { needsFixedName: true } };
  for (const cluster of [alone, listening(["https://10.0.0.1:7420"], false)]) {
    const { urls, note } = producerPlace(cluster, here);
    expect(urls).toEqual(here);
    expect(note).toMatch(/only on this machine.*--cert.*--via/);
  }
});

test("no address is made up where a producer could use none", () => {
  const masters = ["https://10.0.0.1:7420"];
  expect(() => producerPlace(listening(masters, false), masters)).toThrow(/could not reach/);
});
